// Live queries, which share one WebSocket. It reconnects for as long as there are any.

/** The server sends a heartbeat every 15 seconds. */
const SILENCE_MS_MAX = 45_000;

class LiveSocket {
  #connection;
  #streams = new Set();
  #socket;
  #timer;
  #lastId = 0;
  #failures = 0;
  /** It tells an attempt to connect that another has replaced it. */
  #generation = 0;

  constructor(connection) {
    this.#connection = connection;
  }

  open(to, show, { onError = console.error, onState = () => {} } = {}) {
    const stream = { to, show, onError, onState, failures: 0 };
    this.#streams.add(stream);
    if (this.#streams.size === 1) this.restart();
    else this.#subscribe(stream);
    return () => {
      if (!this.#streams.delete(stream)) return;
      clearTimeout(stream.timer);
      if (this.#streams.size === 0) this.restart();
      else if (this.#socket?.readyState === WebSocket.OPEN && stream.id) this.#socket.send(JSON.stringify({ id: stream.id }));
    };
  }

  /** Closes the socket, and opens another after `delay` if there are streams. */
  restart(delay = 0) {
    clearTimeout(this.#timer);
    if (this.#socket) Object.assign(this.#socket, { onopen: null, onmessage: null, onclose: null }).close();
    const generation = ++this.#generation;
    this.#socket = undefined;
    if (this.#streams.size) this.#timer = setTimeout(() => this.#connect(generation).catch((problem) => this.#lose(generation, problem)), delay);
  }

  async #connect(generation) {
    const connection = this.#connection;
    const watchSilence = () => {
      clearTimeout(this.#timer);
      this.#timer = setTimeout(() => this.#lose(generation), SILENCE_MS_MAX);
    };
    watchSilence();
    // A failed handshake hides its status, and makes browsers delay the next. A plain request that is admitted gets 400.
    if (this.#failures) await connection.request("GET", connection.usesCookie ? "/live" : "/login", { retry: false }).catch((problem) => problem.status === 400 || Promise.reject(problem));
    // A WebSocket cannot send a token.
    const query = connection.token ? await connection.send("POST", "/login/ticket") : "";
    if (generation !== this.#generation) return;
    const socket = (this.#socket = new WebSocket(connection.api.replace("http", "ws") + target(["live"], query)));
    socket.binaryType = "arraybuffer";
    socket.onopen = () => this.#streams.forEach((stream) => this.#subscribe(stream));
    socket.onclose = () => this.#lose(generation);
    socket.onmessage = ({ data }) => {
      watchSilence();
      const id = data.byteLength && new DataView(data).getUint32(0);
      const stream = [...this.#streams].find((stream) => stream.id === id);
      if (stream) this.#receive(stream, data.slice(4));
    };
  }

  #lose(generation, problem) {
    if (generation !== this.#generation) return;
    this.restart(backoff(this.#failures++));
    for (const stream of [...this.#streams]) {
      if (problem && !RETRIED_STATUSES.includes(problem.status)) this.#fail(stream, problem);
      else this.#report(stream, "reconnecting");
    }
  }

  #subscribe(stream) {
    clearTimeout(stream.timer);
    if (this.#socket?.readyState !== WebSocket.OPEN) return;
    Object.assign(stream, { id: ++this.#lastId, text: "", decoder: new TextDecoder() });
    // A feed continues after its last event. Any other stream begins with its whole result.
    const last = /^\/db\/[^/]*\/events(\?|$)/.test(stream.to) ? stream.last : undefined;
    this.#socket.send(JSON.stringify({ id: stream.id, target: stream.to, last }));
  }

  #receive(stream, bytes) {
    this.#failures = 0;
    if (!bytes.byteLength) {
      const status = stream.state === "failed" ? stream.problem.status : 0;
      // A missing document may appear. Other refusals stand until the next login.
      if (status < 400 || status >= 500 || [404, 429].includes(status)) stream.timer = setTimeout(() => this.#subscribe(stream), backoff(stream.failures++));
      return status || this.#report(stream, "reconnecting");
    }
    const events = (stream.text + stream.decoder.decode(bytes, { stream: true })).split("\n\n");
    stream.text = events.pop();
    for (const event of events) if (this.#streams.has(stream)) this.#dispatch(stream, event.split("\n"));
  }

  #dispatch(stream, lines) {
    const field = (name) => lines.filter((line) => line.startsWith(`${name}: `)).map((line) => line.slice(name.length + 2)).join("\n");
    const [kind, data] = [field("event"), field("data")];
    stream.last = field("id") || stream.last;
    if (kind === "problem") {
      const problem = new Problem(JSON.parse(data));
      return RETRIED_STATUSES.includes(problem.status) ? this.#report(stream, "reconnecting") : this.#fail(stream, problem);
    }
    this.#report(stream, "live");
    if (!data) return;
    const result = this.#connection.parse(data);
    if (kind === "patch") result.items = result.items.flatMap((item) => (Array.isArray(item) ? stream.items.slice(item[0], item[0] + item[1]) : [item]));
    // The page may sort its list in place.
    Object.assign(stream, { items: result?.items?.slice?.(), failures: 0 });
    this.#call(stream, stream.show, result);
  }

  #fail(stream, problem) {
    const isKnown = stream.state === "failed" && stream.problem.message === problem.message;
    stream.problem = problem;
    this.#report(stream, "failed");
    if (!isKnown) this.#call(stream, stream.onError, problem);
  }

  #report(stream, state) {
    if (stream.state !== state) this.#call(stream, stream.onState, (stream.state = state));
  }

  /** Calls the page apart from this code, so that its errors lose no event. */
  #call(stream, callback, value) {
    queueMicrotask(() => this.#streams.has(stream) && callback(value));
  }
}
