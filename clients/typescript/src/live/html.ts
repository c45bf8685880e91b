// HTML from template literals. A value becomes markup only if it has the brand, which JSON from a
// user can't have.
import { WaxwingError } from '../errors.js';

/** A registered symbol, because a program can load both builds of the package. */
const BRAND = Symbol.for('waxwing.html');
const PIECES = Symbol.for('waxwing.html.pieces');

/** The place of a component, which the render of a part fills. */
export interface Slot {
  name: string;
}

type Piece = string | Slot;

/** Markup that `html` inserts as it is. `String(page)` returns its text. */
export class Html {
  readonly [BRAND] = true;

  /** @internal */
  readonly [PIECES]: readonly Piece[];

  /** @internal */
  constructor(pieces: readonly Piece[]) {
    this[PIECES] = pieces;
  }

  toString(): string {
    return this[PIECES].reduce<string>((text, piece) => {
      if (typeof piece === 'string') return text + piece;
      const hint = "insert it into the html`…` that a render returns, or call that render's renderToString";
      throw new WaxwingError('invalid', `the component '${piece.name}' is outside of a render`, hint);
    }, '');
  }

  /**
   * Express would send the object as JSON.
   * @internal
   */
  toJSON(): never {
    const hint = 'convert it to text, as in res.send(String(page))';
    throw new WaxwingError('invalid', 'the result of html`…` is no JSON value', hint);
  }
}

/**
 * Returns HTML in which each value is escaped, unless it is `Html`. Lists are joined. `null`,
 * `undefined` and `false` insert nothing. Put quotes around attributes. Escaping does not make a
 * value safe in a script, in a style, or as a complete URL.
 *
 *     html`<ul>${names.map((name) => html`<li>${name}</li>`)}</ul>`
 */
export function html(strings: TemplateStringsArray, ...values: unknown[]): Html {
  if (!Array.isArray(strings?.raw)) {
    const hint = 'write html`<p>${text}</p>`, or rawHtml(text) for markup that you trust';
    throw new WaxwingError('invalid', 'html is a tag for template literals', hint);
  }
  const pieces: Piece[] = [];
  strings.forEach((text, at) => {
    append(pieces, text ?? strings.raw[at]);
    insert(pieces, values[at]);
  });
  return new Html(pieces);
}

/** Marks a text as HTML without escaping it. Never pass text from a user. */
export function rawHtml(text: string): Html {
  return new Html([String(text)]);
}

export function isHtml(value: unknown): value is Html {
  return typeof value === 'object' && value !== null && BRAND in value;
}

/** Another version of the package may have made the value. */
export const piecesOf = (markup: Html) => markup[PIECES] ?? [markup.toString()];

const ENTITIES: Record<string, string> = {
  '&': '&amp;',
  '<': '&lt;',
  '>': '&gt;',
  '"': '&quot;',
  "'": '&#39;',
};

function append(pieces: Piece[], piece: Piece): void {
  const last = pieces.at(-1);
  if (typeof piece === 'string' && typeof last === 'string') pieces[pieces.length - 1] = last + piece;
  else pieces.push(piece);
}

function insert(pieces: Piece[], value: unknown): void {
  if (value === null || value === undefined || value === false) return;
  if (isHtml(value)) return piecesOf(value).forEach((it) => append(pieces, it));
  if (typeof value === 'object' && Symbol.iterator in value) {
    for (const it of value as Iterable<unknown>) insert(pieces, it);
    return;
  }
  if (typeof value === 'function' || value instanceof Promise) {
    const text = `html has received a ${typeof value === 'function' ? 'function' : 'promise'}`;
    throw new WaxwingError('invalid', text, 'insert its result, as in ${await part(user, args)}');
  }
  // eslint-disable-next-line @typescript-eslint/no-base-to-string -- as a template literal does
  append(pieces, String(value).replace(/[&<>"']/g, (letter) => ENTITIES[letter]!));
}
