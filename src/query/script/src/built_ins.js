// QuickJS only interrupts a script at calls and jumps. The built-in functions below have loops without either, whose length
// is not bounded by the memory of the script. They keep their results, but make calls when their input may be large.
//
// Scripts can change all global objects, so everything that is needed later is read first.
// `isShortArray` is false for proxies, and `shortLengthMax` is its limit.
export default (isShortArray, shortLengthMax) => {
  // A search is left to QuickJS if its pattern is at most this long, or if it needs at most this many comparisons.
  const SHORT_PATTERN_MAX = 16;
  const COMPARISONS_MAX = 2 ** 24;

  const { Object, Proxy, Symbol } = globalThis;
  const { apply, deleteProperty, has, set } = Reflect;
  const { isArray } = Array;
  const { max, min, trunc } = Math;
  const unbind = (method) => Function.prototype.call.bind(method);
  const forEach = unbind(Array.prototype.forEach);
  const push = unbind(Array.prototype.push);
  const sliceArray = unbind(Array.prototype.slice);
  const mapIterator = unbind(Iterator.prototype.map);
  const sliceString = unbind(String.prototype.slice);
  const startsWith = unbind(String.prototype.startsWith);
  const indexOf = unbind(String.prototype.indexOf);
  const lastIndexOf = unbind(String.prototype.lastIndexOf);

  const isMissing = (value) => value === undefined || value === null;
  const isObject = (value) => Object(value) === value;

  function wrap(owner, names, createWrapper) {
    for (const name of names.split(" ")) {
      const original = owner[name];
      const properties = { name: { value: name }, length: { value: original.length } };
      owner[name] = Object.defineProperties(createWrapper(original), properties);
    }
  }

  // Arrays: a sparse one, or any object, can have a huge length. Each access through these traps is a call.
  const traps = {
    __proto__: null,
    has,
    get: (target, key) => target[key],
    set: (target, key, value) => set(target, key, value),
    deleteProperty,
  };
  const interruptible = (value) => (isMissing(value) || isShortArray(value) ? value : new Proxy(Object(value), traps));

  wrap(Array.prototype, "copyWithin fill join reverse shift slice sort splice toLocaleString unshift", (original) => function (...rest) {
    if (isShortArray(this)) return apply(original, this, rest);
    const array = interruptible(this);
    const result = apply(original, array, rest);
    return result === array ? Object(this) : result;
  });

  wrap(Array.prototype, "concat", (original) => function (...parts) {
    let length = 0;
    const prepare = (part) => {
      if (!isObject(part) || !(part[Symbol.isConcatSpreadable] ?? isArray(part))) return part;
      return isShortArray(part) && (length += part.length) <= shortLengthMax ? part : new Proxy(part, traps);
    };
    for (let index = 0; index < parts.length; index++) parts[index] = prepare(parts[index]);
    return apply(original, prepare(this), parts);
  });

  function flatten(target, element, depth) {
    if (depth >= 1 && isArray(element)) forEach(element, (inner) => flatten(target, inner, depth - 1));
    else push(target, element);
  }
  wrap(Array.prototype, "flat", () => function (depth = 1) {
    const result = sliceArray(this, 0, 0);
    forEach(this, (element) => flatten(result, element, +depth));
    return result;
  });
  wrap(Array.prototype, "flatMap", (original) => function (mapper, receiver) {
    if (typeof mapper !== "function") return apply(original, this, [mapper]);
    return apply(original, interruptible(this), [(element, index) => {
      const part = apply(mapper, receiver, [element, index, Object(this)]);
      return isArray(part) ? interruptible(part) : part;
    }]);
  });

  wrap(String, "raw", (original) => (...rest) => {
    if (isObject(rest[0])) rest[0] = { raw: interruptible(rest[0].raw) };
    return apply(original, undefined, rest);
  });

  // JSON: a value can contain the same object any number of times. A replacer is called for each.
  const keepValue = (key, value) => value;
  wrap(JSON, "stringify", (original) => (value, replacer, space) => {
    if (!isArray(replacer)) return original(value, typeof replacer === "function" ? replacer : keepValue, space);
    // A list of keys cannot be combined with a function, so the same values are visited with a function first.
    const isListed = { __proto__: null, "": true };
    forEach(replacer, (key) => (isListed[key] = true));
    original(value, function (key, item) {
      return isArray(this) || isListed[key] ? item : undefined;
    });
    return original(value, new Proxy(replacer, traps), space);
  });

  // Iterators: the steps of a built-in one are not calls.
  const withCalls = (iterator) => mapIterator(iterator, (value) => value);
  wrap(Iterator.prototype, "drop includes join", (original) => function (...rest) {
    return apply(original, withCalls(this), rest);
  });
  wrap(Math, "sumPrecise", (original) => (numbers) => original(withCalls(numbers[Symbol.iterator]())));
  wrap(Set.prototype, "difference intersection isDisjointFrom isSupersetOf symmetricDifference union", (original) => function (other) {
    if (typeof other?.has !== "function" || typeof other.keys !== "function") return apply(original, this, [other]);
    return apply(original, this, [{ size: other.size, has: (value) => other.has(value), keys: () => withCalls(other.keys()) }]);
  });

  // Strings: a search compares the pattern at each position.
  function find(text, pattern, start, direction) {
    const prefix = sliceString(pattern, 0, SHORT_PATTERN_MAX);
    for (let position = min(max(trunc(start) || 0, 0), text.length); position >= 0; position += direction) {
      position = (direction > 0 ? indexOf : lastIndexOf)(text, prefix, position);
      if (position < 0 || startsWith(text, pattern, position)) return position;
    }
    return -1;
  }

  // A pattern with the method `symbol` is a regular expression, which can be interrupted.
  function wrapSearch(names, symbol, searchLong) {
    wrap(String.prototype, names, (original) => {
      const search = unbind(original);
      return function (pattern, option) {
        const isShort = typeof pattern === "string" && pattern.length <= SHORT_PATTERN_MAX;
        if (isShort || isMissing(pattern) || isMissing(this) || (symbol && typeof pattern !== "string" && pattern[symbol])) {
          return search(this, pattern, option);
        }
        const text = `${this}`;
        const wanted = `${pattern}`;
        if (text.length * wanted.length <= COMPARISONS_MAX) return search(text, wanted, option);
        return searchLong(text, wanted, option, search);
      };
    });
  }
  wrapSearch("indexOf", null, (text, pattern, start) => find(text, pattern, start, 1));
  wrapSearch("includes", Symbol.match, (text, pattern, start) => find(text, pattern, start, 1) >= 0);
  wrapSearch("lastIndexOf", null, (text, pattern, start) => find(text, pattern, start < Infinity ? start : Infinity, -1));

  // The original only runs after the same searches have ended within the limits.
  const afterSearches = (count) => (text, pattern, option, search) => {
    let position = -pattern.length;
    for (let found = 0; found < count; found++) {
      position = find(text, pattern, position + pattern.length, 1);
      if (position < 0) break;
    }
    return search(text, pattern, option);
  };
  wrapSearch("replace", Symbol.replace, afterSearches(1));
  wrapSearch("replaceAll", Symbol.replace, afterSearches(Infinity));
  wrapSearch("split", Symbol.split, afterSearches(Infinity));
};
