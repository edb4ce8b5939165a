// The node's clock, and times as text. All times and durations are in milliseconds.

export const second = 1000, minute = 60 * second, hour = 60 * minute, day = 24 * hour;

// The largest difference between two clocks that is not corrected.
export const clockTolerance = 2 * second;

let nodeAhead = 0; // of the browser's clock

export const nodeTime = () => Date.now() + nodeAhead;

// setNodeTime takes the Date header of an answer, which is cut to whole seconds, and when the request was sent. The two only bound the
// difference of the clocks, so a slow answer changes nothing.
export function setNodeTime(header, sent) {
  const least = Date.parse(header) - Date.now(), most = Date.parse(header) + second - sent;
  if (nodeAhead < least || nodeAhead > most) nodeAhead = (least + most) / 2;
}

export function duration(length) {
  if (length < 100 * second) return `${Math.max(0, Math.round(length / second))} s`;
  if (length < 100 * minute) return `${Math.round(length / minute)} min`;
  if (length < 2 * day) return `${Math.round(length / hour)} h`;
  return `${Math.round(length / day)} days`;
}

// parseTime returns undefined for a time that is not set.
export function parseTime(text) {
  const time = Date.parse(text);
  return Number.isNaN(time) ? undefined : time;
}

export const clockTime = time => clockTimes(time)[0];

// clockTimes formats times in UTC. If one is not near, all have the date, so that none seems to be of another's day.
export function clockTimes(...times) {
  const near = times.every(time => Math.abs(nodeTime() - time) < 12 * hour);
  return times.map(time => {
    const [date, rest] = new Date(time).toISOString().split('T');
    return near ? rest.slice(0, 8) : `${date} ${rest.slice(0, 8)}`;
  });
}
