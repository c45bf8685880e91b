// Turns a misspelled member into an error. In HTML, it would be an empty attribute.

/** Names for which promises, template engines and other libraries probe a value. */
const PROBED = /^(then$|to[A-Z]|[_$])/;

export function strict<Value extends object>(value: Value, errorOf: (name: string) => Error): Value {
  return new Proxy(value, {
    get(target, name) {
      if (typeof name === 'symbol' || name in target || PROBED.test(name)) return Reflect.get(target, name);
      throw errorOf(name);
    },
  });
}
