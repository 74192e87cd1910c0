import { href } from "../lib/route";

/** The address of the diagram of a database, which may begin at one of its tables. */
export const diagramAddress = (database: string, table?: string): string => href(["tables", database], { view: "diagram", ...(table && { table }) });
