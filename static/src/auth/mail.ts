import type { AuthSettings, MailTemplates } from "../api/auth";

/** A part of a mail's text. */
export interface TextPart {
  text: string;
  isLink: boolean;
}

/** Splits a text into its `http` and `https` URLs and what lies between them. Other schemes could run code, and stay text. */
export function splitLinks(text: string): TextPart[] {
  const parts = text.split(/(?<!\S)(https?:\/\/\S+)/i).map((part, index) => ({ text: part, isLink: index % 2 === 1 && URL.canParse(part) }));
  return parts.filter((part) => part.text !== "");
}

/** What the kinds of mails are called. */
export const MAIL_KINDS: Record<string, string> = {
  signup: "Finish a sign-up",
  verify: "Verify the address",
  new_address: "Confirm a new address",
  reset: "Reset the password",
  login: "Log in by link",
  invitation: "Invitation",
  invitation_notice: "Invitation to an existing account",
  account_exists: "Sign-up with a taken address",
  address_taken: "Request for a taken address",
  password_changed: "The password has changed",
  address_changed: "The address has changed",
  second_factor_changed: "The second factor has changed",
};

/** The English name of a language, followed by its tag. */
export function nameOfLanguage(tag: string): string {
  try {
    return `${new Intl.DisplayNames("en", { type: "language" }).of(tag)} (${tag})`;
  } catch {
    // The server takes some tags that browsers do not.
    return tag;
  }
}

export const primaryOf = (tag: string): string => tag.split("-")[0]!;

/** The languages whose built-in templates are used. */
export const offeredLanguages = ({ mail_languages }: AuthSettings): string[] => (mail_languages.length > 0 ? mail_languages : ["en"]);

/** Whether readers of a language get a mail in it. A regional language falls back to its primary one. */
export function speaks({ built_in, custom }: MailTemplates, offered: readonly string[], language: string): boolean {
  const tag = language.toLowerCase();
  const primary = primaryOf(tag);
  return Object.hasOwn(custom, tag) || Object.hasOwn(custom, primary) || (Object.hasOwn(built_in, primary) && offered.map(primaryOf).includes(primary));
}
