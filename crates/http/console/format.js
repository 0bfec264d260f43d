// Display formats for numbers, sizes, times and keys.

const compact = new Intl.NumberFormat("en", { notation: "compact", maximumFractionDigits: 1 });

/** `1.2M`. */
export const short = (number) => (typeof number === "number" ? compact.format(number) : "");

/** `1,204,000`. */
export const long = (number) => number?.toLocaleString("en") ?? "";

/** `1 document`, `2 documents`. */
export const count = (number, what) => `${long(number)} ${what}${number === 1 ? "" : "s"}`;

/** `1.5 GiB`. */
export function bytes(number) {
  if (typeof number !== "number") return "";
  const units = ["bytes", "KiB", "MiB", "GiB", "TiB"];
  const unit = number < 1024 ? 0 : Math.min(Math.floor(Math.log2(number) / 10), 4);
  return `${(number / 1024 ** unit).toFixed(unit && number / 1024 ** unit < 100 ? 1 : 0)} ${units[unit]}`;
}

/** `2 d 3 h`, `12 s`, `4 ms`. */
export function duration(seconds) {
  if (typeof seconds !== "number") return "";
  if (seconds < 1) return `${Math.round(seconds * 1000)} ms`;
  if (seconds < 60) return `${Math.round(seconds)} s`;
  const [minutes, hours, days] = [60, 3600, 86400].map((unit) => Math.floor(seconds / unit));
  if (hours < 1) return `${minutes} min ${Math.round(seconds % 60)} s`;
  return days ? `${days} d ${hours % 24} h` : `${hours} h ${minutes % 60} min`;
}

/** A timestamp in the local time zone. */
export const time = (text) => new Date(text).toLocaleString("en-GB", { dateStyle: "medium", timeStyle: "short" });

/** A value in one line: text as it is, the rest as JSON. */
export function line(value, length = 200) {
  const text = typeof value === "string" ? value : JSON.stringify(value) ?? "";
  return text.length > length ? `${text.slice(0, length)}…` : text;
}

export const UUID = /^[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}$/i;

/** Shortens each UUID in a text to its end, since those of version 7 begin alike. */
export const brief = (text) => text.replace(/\b[\da-f]{8}(?:-[\da-f]{4}){4}([\da-f]{8})\b/g, "…$1");

/** The number of a revision. */
export const revision = (text) => text?.split("-")[0] ?? "";

/** A key in URL form: `42`, `DE,2024`. */
export function keyText(key) {
  if (key === null) return "~";
  if (typeof key !== "object") return String(key);
  if (Array.isArray(key)) return key.map(part).join(",");
  const entries = Object.entries(key);
  const [[name, value]] = entries;
  if (name.startsWith("$")) return String(value);
  const isVariant = entries.length === 1 && /^[A-Z]/.test(name);
  return isVariant ? `${part(name)},${keyText(value)}` : entries.map(([, value]) => part(value)).join(",");
}

const part = (key) => keyText(key).replace(/[\\,]/g, "\\$&");
