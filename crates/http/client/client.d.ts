// The types of BonsaiDb's client. Those of the program are at the end: download this file again when they change.

/** Returns a database. It sends no request yet. */
export function connect<Name extends keyof Databases>(name: Name, options?: Options): Database<Databases[Name]>;

export interface Options {
  /** The server, without `/api`. The default is the one that has served this module, or else the page. */
  url?: string | URL;
  /** The token of a program, instead of a login. */
  token?: string;
  /** How long reads and writes are retried while the server is away. The default is 30,000. */
  retryMs?: number;
  /** Parses responses. `JSON.parse` rounds integers beyond 2^53. */
  parse?: (text: string) => any;
}

/** The error of every request. After the status 0, or 500 and more, a write may have taken effect. */
export class Problem extends Error {
  status: number;
  kind:
    | "unreachable" | "invalid-credentials" | "not-verified" | "suspended" | "name-taken" | "confirmation-needed"
    | "permission-denied" | "refused" | "invalid-body" | "document-not-found" | "document-conflict" | "unique-key-violation"
    | "quota-exceeded" | "document-too-large" | "body-too-long" | "too-many-writes" | (string & {});
  /** The field at fault. */
  field?: string;
  /** The stored revision, after a conflict. */
  revision?: string;
}

/** Any request below `/api`, by a target such as `/db/notes/kv/visits`. */
export class Connection {
  constructor(options?: Options);
  readonly api: string;
  readonly token?: string | null;
  request(method: string, target: string, options?: RequestInit & { headers?: Record<string, string> }): Promise<Response>;
  /** Sends and returns JSON. */
  send<T = any>(method: string, target: string, value?: unknown, options?: Abortable): Promise<T>;
  /** Like `send`, for a write of documents: it has an idempotency key, and is retried. */
  write<T = any>(method: string, target: string, value?: unknown, options?: WriteOptions): Promise<T>;
  live<T = any>(target: string, show: (result: T) => void, options?: LiveOptions): Stop;
  /** Calls the listener after each login and logout, also in another tab. */
  onLogin(listener: () => void): Stop;
}

export function target(segments: Array<string | number>, query?: string | Record<string, string>): string;

export interface Database<D> extends Connection {
  collection<Name extends keyof D>(name: Name): Collection<D, Of<D, Name>>;
  /** Applies all operations or none. */
  transaction(operations: Array<{ [Name in keyof D]: Operation<Name, Of<D, Name>> }[keyof D]>): Promise<Array<{ id: any; rev: string } | null>>;
  /** Calls a custom API, without retries. */
  call<T = any>(api: string, request?: unknown): Promise<T>;

  user(): Promise<User | null>;
  /** Returns `null` if the address must be verified first. */
  signUp(account: { username: string; password: string; email?: string; profile?: object }): Promise<User | null>;
  logIn(nameOrEmail: string, password: string): Promise<User>;
  logOut(): Promise<void>;
  changePassword(password: string, next: string): Promise<User>;
  /** Within five minutes of a login by a provider, it needs no password. Neither does `link`. */
  deleteAccount(password?: string): Promise<void>;
  providers(): Promise<string[]>;
  /** Leaves the page for a provider, which returns to it. */
  logInWith(provider: string): void;
  link(provider: string, password?: string): Promise<void>;
  /** It ends all sessions of the user. */
  unlink(provider: string, password?: string): Promise<void>;
}

export interface User {
  id: number;
  /** The name. */
  user: string;
  email?: string | null;
  verified?: boolean;
  /** The providers that log in as this user. */
  linked?: string[];
  usage?: { bytes: number; bytes_max: number; documents: number; documents_max: number };
}

export interface Collection<D, C extends Shape> {
  get(id: C["id"], options?: Abortable): Promise<Item<C> | null>;
  list<I extends Include<C> = never>(query?: Query<D, C, I>, options?: Abortable): Promise<Page<Found<D, C, I>>>;
  /** Yields the items of all pages. */
  iterate<I extends Include<C> = never>(query?: Query<D, C, I>): AsyncGenerator<Found<D, C, I>>;
  count(query?: Pick<Query<D, C, never>, "where" | "search">): Promise<number>;
  /** Calls `show` now, and after each change. An unchanged item stays the same object. */
  watch<I extends Include<C> = never>(query: Query<D, C, I>, show: (page: Page<Found<D, C, I>>) => void, options?: LiveOptions): Stop;
  watchOne<I extends Include<C> = never>(id: C["id"], show: (item: Found<D, C, I> | null) => void, options?: LiveOptions & { include?: I[] }): Stop;

  /** Stores a document with its files, 16 MiB in all, or nothing. The result of a write lacks `doc` if the user may not read it. */
  add(doc: C["input"], options?: Abortable & { files?: Iterable<File | undefined> }): Promise<Item<C>>;
  /** Replaces all fields, also those that this page does not know. */
  put(id: C["id"], doc: C["input"], options?: WriteOptions): Promise<Item<C>>;
  /** Changes only the given fields. */
  update(id: C["id"], patch: Patch<C["doc"]>, options?: WriteOptions): Promise<Item<C>>;
  /** Reads a document, lets `change` edit it in place, and writes the difference. It repeats that after a conflict. */
  modify(id: C["id"], change: (doc: C["doc"]) => unknown): Promise<Item<C>>;
  delete(id: C["id"], options?: WriteOptions): Promise<void>;

  files(id: C["id"]): Promise<Attachment[]>;
  watchFiles(id: C["id"], show: (files: Attachment[]) => void, options?: LiveOptions): Stop;
  upload(id: C["id"], file: Blob, options?: Abortable & { name?: string }): Promise<Attachment>;
  deleteFile(id: C["id"], name: string): Promise<void>;
  /** Returns a URL for an image or a link. `v` is any text that changes with the file. */
  fileUrl(id: C["id"], name: string, options?: { thumbnail?: number; v?: string | number }): Promise<string>;
}

export interface Item<C extends Shape> { id: C["id"]; rev: string; doc: C["doc"] }
/** `after` continues the same query. The last page has none. */
export interface Page<T> { items: T[]; after?: string }
export interface Attachment { name: string; size: number; type: string; created: string }
export interface Snippet { field: string; html: string; text: string; matches: Array<{ start: number; end: number }>; cut_before: boolean; cut_after: boolean }
export interface Abortable { signal?: AbortSignal }
/** With `rev`, the write fails unless the document has this revision. */
export interface WriteOptions extends Abortable { rev?: string }
export interface LiveOptions { onError?: (problem: Problem) => void; onState?: (state: "live" | "reconnecting" | "failed") => void }
export type Stop = () => void;

export interface Query<D, C extends Shape, I> {
  where?: Where<D, C>;
  order?: Order<C> | Array<Order<C>>;
  limit?: number;
  skip?: number;
  after?: string;
  include?: I[];
  search?: string;
  asYouType?: boolean;
  snippets?: number;
  skipUnreadable?: boolean;
}

/** Quotes the values in the text of a filter. */
export function filter(parts: TemplateStringsArray, ...values: unknown[]): string;

/** All entries must hold. A reference takes an id, or the fields of its target. */
export type Where<D, C extends Shape> = string | (Fields<D, C> & { $and?: Array<Where<D, C>>; $or?: Array<Where<D, C>>; $not?: Where<D, C> });
export type Patch<T> = Merge<T> & { [Operator in "$set" | "$increment" | "$push" | "$remove" | "$compute"]?: { [P in Path<T>]?: unknown } };

interface Shape { id: unknown; doc: unknown; input: unknown; references: object }
type Of<D, Name> = Extract<D[Name & keyof D], Shape>;
type Target<D, C extends Shape, F> = Of<D, C["references"][F & keyof C["references"]]>;
type Fields<D, C extends Shape> = { $id?: Test<C["id"]> } & {
  [F in keyof C["doc"]]?: Test<C["doc"][F]> | (F extends keyof C["references"] ? Fields<D, Target<D, C, F>> : never);
};
type Test<T, V = T | (string extends T ? Date : never)> = V | { $eq?: V; $ne?: V; $lt?: V; $le?: V; $gt?: V; $ge?: V; $in?: V[] } | Inner<T>;
type Inner<T> = T extends string ? { $contains?: string; $startsWith?: string; $endsWith?: string }
  : T extends Array<infer Element> ? { $contains: Element }
  : T extends object ? { [F in keyof T]?: Test<T[F]> } : never;
type Merge<T> = T extends unknown[] ? T : T extends object ? { [F in keyof T]?: Merge<T[F]> | (string extends F ? null : never) } : T;
type Path<T> = (keyof T & string) | `${keyof T & string}${"." | "["}${string}`;
type Order<C extends Shape> = `${"" | "-"}${Path<C["doc"]> | "$id" | `${string}(${string}`}`;
type Include<C extends Shape> = (keyof C["references"] & string) | `referrers(${string},${string}`;
export type Found<D, C extends Shape, I extends string> = Item<C> & {
  score?: number;
  snippets?: Snippet[];
  included: { [F in I as F extends `referrers(${infer Name},${string}` ? Name : F]:
    F extends `referrers(${infer Name extends keyof D & string},${string}` ? Array<Item<Of<D, Name>>>
    : NonNullable<C["doc"][F & keyof C["doc"]]> extends unknown[] ? Array<Item<Target<D, C, F>>> : Item<Target<D, C, F>> | null };
};
type Operation<Name, C extends Shape> =
  | (({ insert: Name } | { overwrite: Name } | { upsert: Name; by?: string } | { get_or_insert: Name; by?: string }) & { id?: C["id"]; doc: C["input"] })
  | { patch: Name; id: C["id"]; doc: Patch<C["doc"]> }
  | (({ delete: Name } | { check: Name } | { update: Name; doc: C["input"] }) & { id: C["id"]; rev?: string });
