// Invents readings, in place of your sensors.

const drift = (value, low, high) =>
  Math.min(Math.max(value + ((Math.random() - 0.5) * (high - low)) / 4, low), high);

/** Calls `receive` every 100 ms with a fifth of the pumps, as pairs of a pump and its reading. */
export function simulate(pumps, receive) {
  const last = new Map();
  const read = (pump) => {
    const { bar = 5, flow = 50, celsius = 60 } = last.get(pump) ?? {};
    const values = [drift(bar, 1, 9.9), drift(flow, 10, 99), drift(celsius, 30, 90)];
    const [a, b, c] = values.map((value) => Number(value.toFixed(2)));
    last.set(pump, { at: Date.now(), bar: a, flow: b, celsius: c });
    return [pump, last.get(pump)];
  };
  let turn = 0;
  setInterval(() => {
    turn = (turn + 1) % 5;
    receive(pumps.filter((pump) => pump % 5 === turn).map(read));
  }, 100);
}
