// Chromium can report a language that is no valid tag, such as `en-US@posix`. The chart library passes it to `Intl` when
// it is loaded, which throws.
try {
  Intl.getCanonicalLocales(navigator.language);
} catch {
  Object.defineProperty(navigator, "language", { value: "en-US" });
}
