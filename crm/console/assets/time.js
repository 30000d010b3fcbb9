// Times as people read them, in the browser's zone.
import { state } from "./server.js";

// now is the server's time, in milliseconds.
export const now = () => Date.now() + state.skew;

const plain = new Intl.DateTimeFormat([], { hour: "2-digit", minute: "2-digit", second: "2-digit", hourCycle: "h23" });
const named = new Intl.DateTimeFormat([], { timeZoneName: "short" });

export const clock = (time) => plain.format(new Date(time));
export const zone = (time) => named.formatToParts(new Date(time)).find((p) => p.type === "timeZoneName").value;

// local is a time as a field of the type datetime-local has it: 2026-03-09T04:05:06.
export const local = (time) => new Date(new Date(time) - new Date(time).getTimezoneOffset() * 60000).toISOString().slice(0, 19);
export const day = (time) => local(time).slice(0, 10);

// when is a time with its zone, and with its day unless that is today.
export const when = (time) => `${day(time) === day(now()) ? "" : day(time) + " "}${clock(time)} ${zone(time)}`;

// age is how long ago a time was.
export function age(time) {
  const s = Math.max(0, Math.round((now() - new Date(time)) / 1000)), whole = Math.floor;
  if (s < 60) return `${s} s`;
  if (s < 3600) return `${whole(s / 60)} min`;
  return s < 48 * 3600 ? `${whole(s / 3600)} h ${whole((s % 3600) / 60)} min` : `${whole(s / 86400)} days`;
}
