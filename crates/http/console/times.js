// The JSON forms of times, and their conversion from and to the text of a date input, which has no time zone.

const RFC_3339 = /^(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d)(?:\.\d+)?(Z|[-+]\d\d:\d\d)$/;
const DATE = /^\d{4}-\d\d-\d\d$/;

/** An instant in the browser's time zone, to the second. */
function local(milliseconds) {
  const shifted = new Date(milliseconds - 60000 * new Date(milliseconds).getTimezoneOffset());
  return /^(?!0000)\d{4}-.{14}/.exec(shifted.toJSON())?.[0];
}

const seconds = (text) => Math.floor(new Date(text) / 1000);
const utc = (text) => new Date(text).toISOString().replace(".000", "");
const match = (pattern, value) => (typeof value === "string" && !Number.isNaN(Date.parse(value)) && pattern.exec(value)) || [];

/** `read` returns the input's text, or `undefined` for another form. `write` gets that text and the earlier value, and returns JSON. */
const format = (read, write, type = "datetime-local") => ({ read, write, type, now: () => JSON.parse(write(local(Date.now()))) });

/** A time with an offset is shown at that offset, and keeps it. */
const AS_TEXT = format(
  (value) => {
    const [, clock, offset] = match(RFC_3339, value);
    return offset === "Z" ? local(Date.parse(value)) : clock;
  },
  (text, earlier) => JSON.stringify(offsetOf(earlier) ? `${text}:00`.slice(0, 19) + offsetOf(earlier) : utc(text)));
const AS_DATE = format((value) => match(DATE, value)[0], (text) => JSON.stringify(text.slice(0, 10)), "date");
const AS_SYSTEM_TIME = format((value) => local(value?.secs_since_epoch * 1000), (text) => `{"secs_since_epoch":${seconds(text)},"nanos_since_epoch":0}`);

/** An integer that counts units since an epoch. */
const asInteger = ({ unit_nanos, epoch_seconds }) =>
  format(
    (value) => (/^-?\d+$/.test(value) ? local(Math.round((value * unit_nanos) / 1e6) + epoch_seconds * 1000) : undefined),
    (text) => String((BigInt(seconds(text) - epoch_seconds) * 10n ** 9n) / BigInt(unit_nanos)));

/** The form of a JSON Schema, if it describes a time. */
export function timeFormatIn({ format, properties, "x-time": integer }) {
  if (typeof integer?.epoch_seconds === "number") return asInteger(integer);
  return format === "date-time" ? AS_TEXT : format === "date" ? AS_DATE : properties?.secs_since_epoch && AS_SYSTEM_TIME;
}

/** The offset of a time that is not in UTC. */
export const offsetOf = (value) => match(RFC_3339, value)[2]?.replace("Z", "");

/** Recognizes a time without a schema. */
export function timeFormatOf(value) {
  if (value && typeof value === "object") return Object.keys(value).join() === "secs_since_epoch,nanos_since_epoch" && AS_SYSTEM_TIME;
  return match(RFC_3339, value)[0] ? AS_TEXT : match(DATE, value)[0] && AS_DATE;
}

/** A time to the minute, if the value is one. */
export function timeText(value, form = timeFormatOf(value)) {
  const text = form && form.read(value);
  return text && `${text.slice(0, 16).replace("T", " ")} ${offsetOf(value) ?? ""}`.trim();
}
