// LiveView's commands, which change the page without a request.
import { WaxwingError } from '../errors.js';
import { toJson } from '../input.js';
import type { Json } from '../model.js';
import { strict } from './strict.js';

/** A selector, the nearest such ancestor, or such descendants. Default: the element itself. */
export type CommandTarget = string | { closest: string } | { inner: string };

/**
 * A chain of commands for an attribute such as `phx-click`. `js` is the empty chain, and each method
 * returns a longer one, as in `js.toggle('#menu').focus('#search')`. Its text is JSON, which `html`
 * escapes. Renders keep what a command has changed.
 */
export class Commands {
  /** @internal */
  constructor(private readonly chain: readonly string[]) {
    return strict(this, (name) => {
      const own = Object.getOwnPropertyNames(Commands.prototype);
      const hint = `use ${own.filter((it) => !(it in {})).join(', ')}`;
      return new WaxwingError('invalid', `js has no command '${name}'`, hint);
    });
  }

  /** Shows or hides elements. `display` is their CSS value when shown, such as `flex`. */
  toggle(to?: CommandTarget, display?: string): Commands {
    return add(this.chain, 'toggle', to, { display });
  }

  /** Shows elements. */
  show(to?: CommandTarget, display?: string): Commands {
    return add(this.chain, 'show', to, { display });
  }

  /** Hides elements. */
  hide(to?: CommandTarget): Commands {
    return add(this.chain, 'hide', to);
  }

  /** Gives an element the focus. */
  focus(to?: CommandTarget): Commands {
    return add(this.chain, 'focus', to);
  }

  /** Gives the focus to the first field, button or link inside an element. */
  focusFirst(to?: CommandTarget): Commands {
    return add(this.chain, 'focus_first', to);
  }

  /** Remembers an element for `popFocus`. */
  pushFocus(to?: CommandTarget): Commands {
    return add(this.chain, 'push_focus', to);
  }

  /** Gives the focus to the element of the last `pushFocus`. */
  popFocus(): Commands {
    return add(this.chain, 'pop_focus');
  }

  /** Adds classes, such as `'open wide'`. */
  addClass(names: string, to?: CommandTarget): Commands {
    return add(this.chain, 'add_class', to, { names: wordsOf(names) });
  }

  /** Removes classes. */
  removeClass(names: string, to?: CommandTarget): Commands {
    return add(this.chain, 'remove_class', to, { names: wordsOf(names) });
  }

  /** Adds or removes classes. */
  toggleClass(names: string, to?: CommandTarget): Commands {
    return add(this.chain, 'toggle_class', to, { names: wordsOf(names) });
  }

  /** Sets an attribute. */
  setAttr(name: string, value: string, to?: CommandTarget): Commands {
    return add(this.chain, 'set_attr', to, { attr: [textOf(name), String(value)] });
  }

  /** Removes an attribute. */
  removeAttr(name: string, to?: CommandTarget): Commands {
    return add(this.chain, 'remove_attr', to, { attr: textOf(name) });
  }

  /** Sets or removes an attribute, or switches it between `value` and `other`. */
  toggleAttr(name: string, value: string, other?: string, to?: CommandTarget): Commands {
    const values = other === undefined ? [value] : [value, other];
    return add(this.chain, 'toggle_attr', to, { attr: [textOf(name), ...values.map(String)] });
  }

  /** Dispatches a DOM event. */
  dispatch(event: string, to?: CommandTarget, detail?: Record<string, Json>): Commands {
    return add(this.chain, 'dispatch', to, { event: textOf(event), detail });
  }

  /** Sends an event, with members for its `payload`. A component passes `me.save`. */
  push(event: string, value?: Record<string, Json>): Commands {
    return add(this.chain, 'push', undefined, { event: textOf(event), value });
  }

  /** Returns the JSON. */
  toString(): string {
    return `[${this.chain.join(',')}]`;
  }
}

/** The empty chain of `Commands`. */
export const js: Commands = new Commands([]);

function add(chain: readonly string[], name: string, to?: CommandTarget, options: object = {}) {
  if (to !== undefined) {
    const isRelative = /^(closest|inner)$/.test(Object.keys(to ?? {}).join());
    textOf(isRelative ? Object.values(to)[0] : to);
  }
  return new Commands([...chain, toJson([name, { ...options, to }])]);
}

const wordsOf = (names: string) => textOf(names).trim().split(/\s+/);

function textOf(value: unknown): string {
  if (typeof value === 'string' && value.trim()) return value;
  const hint = "pass a name, or a selector such as '#menu' or { closest: 'tr' }";
  throw new WaxwingError('invalid', 'an argument of a command is empty or no text', hint);
}
