// The entry point: a database, and the login to its server.

export const connect = (name, options) => new Database(name, options);

class Database extends Connection {
  #name;
  #collections = new Map();

  constructor(name, options) {
    super(options);
    this.#name = name;
    if (globalThis.document && !this.usesCookie) this.#finishProviderLogin();
  }

  collection(name) {
    if (!this.#collections.has(name)) this.#collections.set(name, new Collection(this, this.#name, name));
    return this.#collections.get(name);
  }

  transaction(operations) {
    return this.write("POST", target(["db", this.#name, "transaction"]), operations);
  }

  call(api, request = null) {
    return this.send("POST", target(["call", api]), request);
  }

  async user() {
    const login = await this.#whoami();
    return login.user ? login : null;
  }

  async providers() {
    return (await this.#whoami()).providers ?? [];
  }

  #whoami() {
    // The first attempt drops the token of a session that has ended.
    return this.send("GET", "/login").catch((problem) => (problem.status === 401 ? this.send("GET", "/login") : Promise.reject(problem)));
  }

  signUp(account) {
    return this.#begin("/sign-up", account);
  }

  logIn(username, password) {
    return this.#begin("/login", { username, password });
  }

  changePassword(password, next) {
    return this.#begin("/login/password", { password, new: next });
  }

  async #begin(path, body) {
    if (this.token) await this.#whoami();
    const { token, must_verify } = await this.send("POST", this.usesCookie ? `${path}?cookie` : path, body);
    if (must_verify) return null;
    this.loginChanged(token);
    return this.user();
  }

  async logOut() {
    await this.send("DELETE", "/login").catch((problem) => problem.status === 401 || Promise.reject(problem));
    this.loginChanged();
  }

  async deleteAccount(password) {
    await this.send("POST", "/login/delete", { password });
    this.loginChanged();
  }

  logInWith(provider) {
    const [{ origin, pathname, search, hash }, state] = [location, randomKey()];
    if (!this.usesCookie) sessionStorage.setItem(this.api, JSON.stringify({ state, hash }));
    const next = this.usesCookie ? pathname + search + hash : `${origin}${pathname}${search}#state=${state}`;
    location.assign(this.api + target(["login", "oidc", provider], { next }));
  }

  /** Takes the token from the fragment, but only for a login that this tab has begun. */
  #finishProviderLogin() {
    const [begun, given] = [JSON.parse(sessionStorage.getItem(this.api)), new URLSearchParams(location.hash.slice(1))];
    if (!begun || given.get("state") !== begun.state) return;
    sessionStorage.removeItem(this.api);
    history.replaceState(null, "", location.pathname + location.search + begun.hash);
    this.loginChanged(given.get("token"));
  }

  async link(provider, password) {
    const { url } = await this.#changeLink("POST", provider, password);
    location.assign(url);
  }

  async unlink(provider, password) {
    await this.#changeLink("DELETE", provider, password);
    this.loginChanged();
  }

  #changeLink(method, provider, password) {
    if (!this.usesCookie) throw new TypeError("Only a page of the server itself can link a provider.");
    return this.send(method, target(["login", "oidc", provider], { next: location.pathname + location.search + location.hash }), { password });
  }
}
