import { gzipSync } from "node:zlib";

/** A file, with what every interface must make of it. */
export interface Sample {
  name: string;
  bytes: Buffer;
  /** The media type with which a program would send it. */
  type: string;
  /** Its documents, without generated keys. */
  documents?: object[];
  /** A part of each note. */
  notes?: string[];
  /** A part of the error, if the file is refused. */
  error?: string;
}

type Expected = Pick<Sample, "documents" | "notes" | "error">;

const sample = (type: string) => (name: string, content: string | Buffer, expected: Expected): Sample => ({ name, type, bytes: Buffer.from(content), ...expected });
const table = sample("text/csv");
const json = sample("application/json");
const lines = sample("application/x-ndjson");
const features = sample("application/geo+json");
const other = sample("application/octet-stream");

const latin = (text: string): Buffer => Buffer.from(text, "latin1");
const collection = (geometry: object, members: object = {}): string =>
  JSON.stringify({ type: "FeatureCollection", ...members, features: [{ type: "Feature", id: 1, geometry }] });
const BOX = { type: "Polygon", coordinates: [[[0, 50], [30, 50], [30, 60], [0, 60], [0, 50]]] };
const METRES = { type: "Point", coordinates: [1196684.5, 8380000.25] };
const ISLANDS = { type: "MultiPoint", coordinates: [[1, 2], [3, 4]] };
const MANY = Array.from({ length: 12_000 }, (_, id) => ({ id, name: `Station number ${id}` }));

export const SAMPLES: Sample[] = [
  table("prices.csv", "id;item;price\r\n1;Tea;12,50\r\n2;Jam;8,00\r\n", { documents: [{ id: 1, item: "Tea", price: 12.5 }, { id: 2, item: "Jam", price: 8 }] }),
  table("members.csv", "id;name;price;note\n1;Müller;11,50;ok\n2;Lee;8,00;\n", { documents: [{ id: 1, name: "Müller", price: 11.5, note: "ok" }, { id: 2, name: "Lee", price: 8 }] }),
  table("cut.csv", "id,part,n\n1,bolt,3\n2,nu", { error: "seems to be cut off" }),
  table("hosts.csv", "id,host\n1,10.200.100.250\n2,198.100.100.101\n", { documents: [{ id: 1, host: "10.200.100.250" }, { id: 2, host: "198.100.100.101" }], notes: ["look like codes"] }),
  table("releases.csv", "id,release\n1,3.1\n2,3.10\n", { documents: [{ id: 1, release: "3.1" }, { id: 2, release: "3.10" }], notes: ["would be the same number"] }),
  table("editions.csv", "id,edition\n1,6.0\n2,7\n", { documents: [{ id: 1, edition: 6 }, { id: 2, edition: 7 }], notes: ["loses its last zero"] }),
  table("bins.csv", "id,bin\n1,3E2\n2,41E7\n", { documents: [{ id: 1, bin: "3E2" }, { id: 2, bin: "41E7" }], notes: ["look like codes"] }),
  table("blanks.csv", 'id,kept,trimmed\n1," a ", b \n', { documents: [{ id: 1, kept: " a ", trimmed: "b" }] }),
  table("remarks.tsv", "id\tport\n1\tBergen\n# Closed in winter.\n2\tKemi\n", { documents: [{ id: 1, port: "Bergen" }, { id: 2, port: "Kemi" }], notes: ["comments between the rows"] }),
  table("sums.csv", "id,n\na,1\nb,2\nTotal,3\n", { documents: [{ id: "a", n: 1 }, { id: "b", n: 2 }], notes: ["contains totals"] }),
  table("western.csv", latin("id,city\n1,Umeå\n2,Köln\n"), { error: "the text is not UTF-8" }),
  other("packed.csv.gz", gzipSync("id,n\n1,2\n"), { documents: [{ id: 1, n: 2 }] }),
  other("without-extension", "id|n\n1|2\n", { documents: [{ id: 1, n: 2 }] }),
  table("guests.csv", "guest\nMoe, Ann\nOrr, Ben\n", { error: "could be a title, or the name of the only column" }),
  table("headless.csv", "1,Ann\n2,Ben\n", { error: "seems to contain values" }),
  other("script.sql", "DROP TABLE IF EXISTS a, b;\nINSERT INTO a VALUES (1, 2);\n", { error: "SQL script" }),
  other("book.xlsx", "PK\u0003\u0004\u0014\u0000", { error: "the workbook is damaged" }),
  other("columns.parquet", "PAR1\u0015\u0004", { error: "Parquet file" }),
  other("posts.json", '[{"id":1,"posts":[9007199254740993]}]', { documents: [{ id: 1, posts: ["9007199254740993"] }], notes: ["imported as strings"] }),
  other("mongo.json", '{"_id":"a","id":1,"at":{"$date":"2025-03-01T00:00:00Z"}}\n{"_id":"b","id":2,"n":{"$numberLong":"7"}}\n', {
    documents: [{ _id: "a", id: 1, at: { $reql_type$: "TIME", epoch_time: 1740787200, timezone: "+00:00" } }, { _id: "b", id: 2, n: 7 }],
    notes: ["Extended JSON"],
  }),
  other("like-mongo.json", '{"id":1,"n":{"$numberLong":"7"}}\n', { documents: [{ id: 1, n: { $numberLong: "7" } }], notes: ["stay objects"] }),
  other("by-key.json", '{"-KvX3aQ9fLm2RtY7bN0a":{"n":1},"-KvX3aQ9fLm2RtY7bN0b":{"n":2}}', {
    documents: [{ id: "-KvX3aQ9fLm2RtY7bN0a", n: 1 }, { id: "-KvX3aQ9fLm2RtY7bN0b", n: 2 }],
    notes: ["those in the outermost object"],
  }),
  other("results.json", '{"results":[{"id":1},{"id":2}]}', { documents: [{ id: 1 }, { id: 2 }], notes: ["those in `results`"] }),
  other("page.json", '{"results":[{"id":1},{"id":2}],"next":null}', { documents: [{ results: [{ id: 1 }, { id: 2 }], next: null }], notes: ["may be documents"] }),
  json("order.json", '{"buyer":"Ann","items":[{"n":1}]}', { documents: [{ buyer: "Ann", items: [{ n: 1 }] }], notes: ["may be documents"] }),
  json("western.json", latin('[{"id":1,"city":"Köln"}]'), { error: "the text is not UTF-8" }),
  json("wide.json", Buffer.from('\uFEFF[{"id":1,"city":"Łódź"}]', "utf16le"), { documents: [{ id: 1, city: "Łódź" }] }),
  json("packed.json.gz", gzipSync('[{"id":1},{"id":2}]'), { documents: [{ id: 1 }, { id: 2 }] }),
  json("broken.json", '[{"id":1,"ok":tru}]', { error: "invalid JSON" }),
  lines("western.ndjson", latin('{"id":1,"city":"Köln","n":NaN}\n'), { error: "the text is not UTF-8" }),
  lines("limits.ndjson", '{"id":1,"n":NaN,"top":Infinity}\n', { documents: [{ id: 1, n: null, top: "Infinity" }], notes: ["ReQL cannot hold", "JSON cannot express"] }),
  lines("long.ndjson", MANY.map((document) => JSON.stringify(document)).join("\n"), { documents: MANY }),
  lines("packed.jsonl.gz", gzipSync('{"id":1}\n{"id":2}\n'), { documents: [{ id: 1 }, { id: 2 }] }),
  features("box.geojson", collection(BOX), { documents: [{ id: 1, type: "Feature", geometry: { $reql_type$: "GEOMETRY", ...BOX } }], notes: ["long edges"] }),
  features("islands.geojson", collection(ISLANDS), { documents: [{ id: 1, type: "Feature", geometry: ISLANDS }], notes: ["plain objects"] }),
  features("projected.geojson", collection(METRES, { crs: { type: "name", properties: { name: "EPSG:3857" } } }), {
    documents: [{ id: 1, type: "Feature", geometry: METRES }],
    notes: ["EPSG:3857", "beyond longitude 180"],
  }),
];
