import { addressOf, ask, request } from "../api/client";

/** The texts of files, by their paths within the folder of a schema. */
export type Files = Record<string, string>;

/** One change that `photondb schema apply` would make. */
export interface Step {
  target: string;
  action: string;
  cost: string;
  destroys: string | null;
  /** What goes away, after `- `, and what comes, after `+ `. */
  details: string[];
  /** The file and the line that ask for it. */
  place: string | null;
}

export interface Plan {
  /** Only these are compared. */
  databases: string[];
  steps: Step[];
}

export const fetchFiles = async (): Promise<Files> => (await request<{ files: Files }>("GET", "schema")).files;
export const fetchPlan = (files: Files): Promise<Plan> => ask<Plan>("schema/diff", { files });
export const downloadAddress = (): string => addressOf("schema/download").href;
