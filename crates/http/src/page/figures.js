// Numbers, times and charts.

const PAST_MS = 5 * 60_000;
// Earlier figures are 5 s apart. During a longer break, the page was hidden or had no connection.
const BREAK_MS = 12_000;

const digits = new Intl.NumberFormat("en", { maximumFractionDigits: 0 });
const number = value => digits.format(value);
const plural = (count, noun) => `${number(count)} ${noun}${count === 1 ? "" : "s"}`;

// A rate is an average, so a rare event is not a whole number.
function rate(value) {
  if (value >= 9.95) return number(value);
  return value > 0 ? Math.max(value, 0.1).toFixed(1) : "0";
}

function bytes(value) {
  const units = ["B", "KiB", "MiB", "GiB", "TiB"];
  let at = 0;
  for (; value >= 1024 && at + 1 < units.length; at += 1) value /= 1024;
  return `${at ? value.toFixed(1) : value}\u00a0${units[at]}`;
}

// A time in its largest unit, such as 3 min. The spaces keep it in one line.
function lasting(seconds) {
  const [minutes, hours, days] = [60, 3600, 86_400].map(unit => Math.floor(seconds / unit));
  if (days >= 1) return plural(days, "day").replace(" ", "\u00a0");
  if (hours >= 1) return `${hours}\u00a0h`;
  if (minutes >= 1) return `${minutes}\u00a0min`;
  return `${Math.max(0, Math.floor(seconds))}\u00a0s`;
}

const ago = seconds => `${lasting(seconds)}\u00a0ago`;
const clock = at => new Date(at).toLocaleTimeString("en-GB");

// The figures of the last 5 minutes. The node sends the earlier ones once. Then the page adds what it
// receives.
class Past {
  points = [];

  add({ past, now, server_users = 0 }, at) {
    if (past.length) this.points = past.map(point => ({ ...point, at: at - point.seconds_ago * 1000 }));
    this.points.push({ ...now, server_users, at });
    this.points = this.points.filter(point => at - point.at <= PAST_MS);
  }

  // The points that have this figure.
  having(name) {
    return Object.assign(new Past(), { points: this.points.filter(point => name in point) });
  }

  // The point nearest to a position on the chart, from 0 to 1.
  near(position) {
    const at = this.points.at(-1).at - PAST_MS * (1 - position);
    const distance = point => Math.abs(point.at - at);
    const found = this.points.reduce((best, point) => (distance(point) < distance(best) ? point : best));
    return distance(found) <= BREAK_MS ? found : null;
  }
}

// A line over the last 5 minutes, which begins at zero. `marked` is the point under the pointer.
function chart(points, read, label, marked) {
  const [width, height] = [300, 48];
  const latest = points.at(-1).at;
  const most = Math.max(...points.map(read)) || 1;
  const x = point => (width * (1 - (latest - point.at) / PAST_MS)).toFixed(1);
  const y = point => (height - 2 - (height - 6) * (read(point) / most)).toFixed(1);
  const parts = [];
  points.forEach((point, at) => {
    if (!at || point.at - points[at - 1].at > BREAK_MS) parts.push([]);
    parts.at(-1).push(point);
  });
  // A single point has a short line of its own, or it would be invisible.
  const line = part => `M${part.map(point => `${x(point)} ${y(point)}`).join("L")}${part[1] ? "" : "h1"}`;
  const area = part => `${line(part)}V${height}H${x(part[0])}Z`;
  return svg(
    "svg",
    {
      class: "chart",
      viewBox: `0 0 ${width} ${height}`,
      preserveAspectRatio: "none",
      role: "img",
      "aria-label": label,
    },
    svg("path", { class: "area", d: parts.map(area).join("") }),
    svg("path", { class: "line", d: parts.map(line).join("") }),
    marked && svg("path", { class: "mark", d: `M${x(marked)} 0V${height}` }),
  );
}

// A number with a bar behind it, which compares the number with the largest one.
const bar = (value, most, text) => [
  svg(
    "svg",
    { class: "bar", viewBox: "0 0 100 1", preserveAspectRatio: "none", "aria-hidden": "true" },
    svg("rect", { width: (100 * Math.min(1, value / (most || 1))).toFixed(1), height: 1 }),
  ),
  el("span", {}, text),
];

// Bars for the numbers of a map, the largest first. A name that is not in `meanings` stays as it is.
function bars(counts, meanings) {
  const all = Object.entries(counts).sort(([, one], [, other]) => other - one);
  return el(
    "ul",
    { class: "bars" },
    all.map(([reason, count]) =>
      el("li", {}, bar(count, all[0][1], [el("b", {}, number(count)), ` ${meanings[reason] ?? reason}`])),
    ),
  );
}
