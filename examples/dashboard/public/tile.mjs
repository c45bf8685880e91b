// The HTML of one pump, for the browser and for the backend.

export const PUMPS = Array.from({ length: 300 }, (_, at) => at + 1);

/** `html` is a tag for template literals. The last of the `readings` is the newest. */
export function tile(html, pump, readings) {
  if (readings.length === 0) return html`<figure id="pump-${pump}">Pump ${pump}</figure>`;
  const { at, bar, flow, celsius } = readings.at(-1);
  const points = readings.map((it, x) => `${x},${(10 - it.bar).toFixed(1)}`).join(' ');
  return html`<figure id="pump-${pump}" data-at="${at}">Pump ${pump} <b>${bar.toFixed(2)} bar</b>
<svg viewBox="0 0 23 10" preserveAspectRatio="none"><polyline points="${points}"/></svg>
<small>${flow.toFixed(1)} m³/h, ${celsius.toFixed(1)} °C</small></figure>`;
}
