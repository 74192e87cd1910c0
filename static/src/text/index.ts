/**
 * The text of values, for the grid, its editors, the clipboard and exported files. The rest of the pages imports only this file.
 *
 * Declared columns are written as SQL writes them. Reading the text of a stored value gives that value again, for every type.
 * The server reads imported files, and checks ranges and lengths.
 */
export { copiedText, parseCells, printCells, withLineFeeds, type CellText } from "./clipboard";
export { draftOf, parseDraft, usualKind, type Draft } from "./draft";
export { csvCellOf, jsonOf } from "./files";
export { intervalLength } from "./interval";
export { parseFields, parseUndeclared, printFields } from "./json";
export { printed, printedField, printKey, sqlTextOf, textOf } from "./printing";
export { parseEntry, valueOfKind, valueOfType } from "./reading";
export { exactNumber } from "./digits";
