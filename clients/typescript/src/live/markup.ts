// Reads the start tags of rendered HTML. Comments, scripts and quoted values contain no tags.
import { WaxwingError } from '../errors.js';

const TAG =
  /<!--.*?-->|<(script|style|textarea)[\s>].*?<\/\1|<([a-z][\w-]*)(\s(?:"[^"]*"|'[^']*'|[^'"<>])*)>/gis;
const ATTRIBUTE = /([^\s=/]+)(?:\s*=\s*(?:"([^"]*)"|'([^']*)'|(\S*)))?/g;
const LETTERS: Record<string, string> = { amp: '&', lt: '<', gt: '>', quot: '"' };

function attributesOf(text = ''): Map<string, string> {
  const found = [...text.matchAll(ATTRIBUTE)];
  return new Map(found.map(([, name = '', ...value]) => [name.toLowerCase(), value.join('')]));
}

function decode(text: string): string {
  return text.replace(/&(amp|lt|gt|quot|#\d+|#x[\da-fA-F]+);/g, (_, name: string) => {
    return LETTERS[name] ?? String.fromCodePoint(Number(name.replace('#', '0')));
  });
}

/** With this method, a submit before the script has loaded puts no field into the address. */
export function guardForms(markup: string): string {
  if (!/phx-submit/i.test(markup)) return markup;
  return markup.replace(TAG, (tag, _, name?: string, rest?: string) => {
    if (name?.toLowerCase() !== 'form') return tag;
    const attributes = attributesOf(rest);
    const isOpen = attributes.has('phx-submit') && !attributes.has('method');
    return isOpen ? `<${name}${rest} method="dialog">` : tag;
  });
}

/** Returns what a timer sends, or throws if the script would not run it. */
export function findTimer(markup: string, id: string) {
  const tags = [...markup.matchAll(TAG)].map((tag) => attributesOf(tag[3]));
  const timers = tags.filter((it) => it.has('data-waxwing-event')).slice(0, 8);
  const timer = timers.find((it) => decode(it.get('id') ?? '') === id);
  const delay = Number(timer?.get('data-waxwing-every') ?? timer?.get('data-waxwing-after'));
  if (!timer || !(delay >= 250 && delay <= 86_400_000)) {
    const hint = 'render at most 8 timers, each with an id, an event, and 250 to 86,400,000 ms';
    throw new WaxwingError('invalid_timer', `the HTML has no valid timer '${id}'`, hint);
  }
  const payload: Record<string, string> = {};
  for (const [name, value] of timer) {
    if (name.startsWith('phx-value-')) payload[name.replace('phx-value-', '')] = decode(value);
  }
  return { event: decode(timer.get('data-waxwing-event')!), payload };
}
