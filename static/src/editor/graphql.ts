import { autocompletion, ifNotIn, type CompletionContext, type CompletionResult } from "@codemirror/autocomplete";
import { StreamLanguage } from "@codemirror/language";
import { Prec, type Extension } from "@codemirror/state";
import { EditorView } from "@codemirror/view";
import { runGraphql } from "../api/graphql";
import { membersAfter, type Member, type Schema } from "../graphql/text";

interface TypeReference {
  kind: string;
  name: string;
  ofType: TypeReference | null;
}

interface Described {
  name: string;
  type?: TypeReference;
  args?: Described[];
}

type DescribedType = { kind: string; name: string } & Record<"fields" | "inputFields" | "enumValues", Described[] | null>;

const TYPE = "type { kind name ofType { kind name ofType { kind name ofType { name } } } }";
const INTROSPECTION = `{ __schema { types { kind name fields { name ${TYPE} args { name ${TYPE} } } inputFields { name ${TYPE} } enumValues { name } } } }`;
/** Time for which a schema is cached. */
const AGE_MAX_MS = 5_000;
const STYLES: [RegExp, string | null][] = [
  [/^#.*/, "comment"],
  [/^"(?:\\.|[^"\\])*"?/, "string"],
  [/^-?\d[\w.+-]*/, "number"],
  [/^\w+(?=\s*:)/, "propertyName"],
  [/^(?:query|mutation|subscription|fragment|on|true|false|null|ASC|DESC|[$@]\w+)\b/, "keyword"],
  [/^(?:\w+|[^])/, null],
];
const LANGUAGE = StreamLanguage.define({
  token: (stream) => STYLES.find(([pattern]) => stream.match(pattern))?.[1] ?? null,
  languageData: { commentTokens: { line: "#" } },
});

const cache = new Map<string, Promise<Schema>>();

/** Turns an editor of another language into one for GraphQL, which completes from the schema of a database. */
export function graphqlSupport(database: () => string): Extension {
  const source = ifNotIn(["string", "comment"], (context) => propose(context, database()));
  return [
    Prec.high([LANGUAGE, EditorView.contentAttributes.of({ "aria-label": "GraphQL query" })]),
    autocompletion({ override: [source], icons: false, activateOnTypingDelay: 60 }),
  ];
}

async function propose(context: CompletionContext, database: string): Promise<CompletionResult | null> {
  const begun = context.matchBefore(/[$@]?\w*/)?.text ?? "";
  if (!begun && !context.explicit) return null;
  const from = context.pos - begun.length;
  const members = membersAfter(context.state.sliceDoc(0, from), await schemaOf(database));
  // After a whole word, Enter should begin a line.
  if (!context.explicit && members.some(({ name }) => name === begun)) return null;
  return { from, options: members.map(({ name, type }) => ({ label: name, detail: type })) };
}

function written({ kind, name, ofType }: TypeReference): string {
  if (!ofType) return name;
  return kind === "LIST" ? `[${written(ofType)}]` : `${written(ofType)}!`;
}

const memberOf = ({ name, type, args = [] }: Described): Member => ({ name, type: type ? written(type) : "", args: args.map(memberOf) });

/** The schema is empty after an error, which completion cannot report. */
async function load(database: string): Promise<Schema> {
  const answer = await runGraphql<{ __schema: { types: DescribedType[] } }>({ query: INTROSPECTION }, database).catch(() => null);
  const types = answer?.data?.["__schema"].types ?? [];
  return new Map(types.map(({ kind, name, fields, inputFields, enumValues }) => [name, { kind, members: (fields ?? inputFields ?? enumValues ?? []).map(memberOf) }]));
}

function schemaOf(database: string): Promise<Schema> {
  const schema = cache.get(database) ?? load(database).finally(() => setTimeout(() => cache.delete(database), AGE_MAX_MS));
  cache.set(database, schema);
  return schema;
}
