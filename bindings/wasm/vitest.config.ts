import { defineConfig } from "vitest/config";

export default defineConfig({
  // Generous, because other suites may run beside this one.
  test: { globalSetup: "test/install.ts", fileParallelism: false, testTimeout: 300_000, hookTimeout: 300_000, expect: { poll: { timeout: 60_000 } } },
});
