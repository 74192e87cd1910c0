// Calls all methods of some built-in objects with many arguments, and lists the results, the errors and the effects.
const lines = [];

function print(value) {
  if (typeof value === "string") return `"${value.slice(0, 20)}" ${value.length}`;
  if (typeof value !== "object" || value === null) return String(value);
  const content = value instanceof Set || value instanceof Iterator ? [...value] : value;
  const entries = Object.entries(content).slice(0, 12).map(([key, item]) => `${key}: ${print(item)}`);
  return `${value.constructor.name} ${content.length} {${entries}}`;
}

function callAll(owner, createReceivers, argumentLists, names = Object.getOwnPropertyNames(owner)) {
  for (const name of names) {
    const { value: method, enumerable } = Object.getOwnPropertyDescriptor(owner, name);
    if (typeof method !== "function" || name === "constructor") continue;
    lines.push(`${method.name} ${method.length} ${enumerable}`);
    for (const list of argumentLists) {
      for (const receiver of createReceivers()) {
        try {
          const result = method.apply(receiver, list);
          lines.push(`${name}(${print(list)}) = ${print(result)}, ${result === receiver}, ${print(receiver)}`);
        } catch (error) {
          lines.push(`${name}(${print(list)}) throws ${error.name}`);
        }
      }
    }
  }
}

class List extends Array {}
const arrayLike = () => ({ length: 4, 0: "b", 2: ["a"] });
const sparse = () => Object.assign([], arrayLike());
callAll(
  Array.prototype,
  () => [[3, [1, [sparse()]], 2], sparse(), arrayLike(), List.of(2, [1]), Uint8Array.of(2, 1), Object.freeze(arrayLike()), "ab", null],
  [[], [undefined], [0], [1, 2, 3], [-1.5], [Infinity], [sparse(), arrayLike()], [(item, index) => [item, [index]]]],
);

const long = `${"a".repeat(20)}${"b".repeat(3000)}`;
const searches = [undefined, "", "b", /b/g, long, `${long}c`, [long]].flatMap((pattern) => (
  [undefined, null, -1, 2.5, 1e9, "$'"].slice(0, String(pattern).length > 9 ? 6 : 4).map((option) => [pattern, option])
));
callAll(String.prototype, () => ["abab", 1, null, `a${long}-${long}a`], searches, ["includes", "indexOf", "lastIndexOf", "replace", "replaceAll", "split"]);

callAll(Iterator.prototype, () => [[1, 2, 3].values(), null], [[], [2], [-1], ["-"]]);
callAll(Set.prototype, () => [new Set([1, 2, 3])], [[], [[1]], [new Set([3, 1])], [new Set([5, 4, 3, 1])], [new Map([[2, 1]])]]);
callAll(Math, () => [null], [[], [[0.1, 0.2]], [["a"]]], ["sumPrecise"]);
callAll(String, () => [null], [[], [{}], [{ raw: ["a", "b"] }, 1], [{ raw: "ab" }, 1]], ["raw"]);
callAll(JSON, () => [null], [[], [[new Date(0), Object(1), sparse()]], [{ a: 1, b: 2 }, ["b"], 1], [1, (key, value) => value + 1]], ["stringify"]);
Object.freeze(lines);
