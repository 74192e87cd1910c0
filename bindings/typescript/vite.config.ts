import { defineConfig } from "vitest/config";

export default defineConfig({
  build: {
    target: "es2023",
    // Applications minify their own bundles, and readable names help in stack traces.
    minify: false,
    lib: { entry: { index: "src/index.ts", react: "src/react.ts" }, formats: ["es"] },
    rolldownOptions: { external: ["react"], output: { comments: false, minify: { compress: true, mangle: false, codegen: { removeWhitespace: false } } } },
  },
  test: {
    include: ["test/*.test.ts"],
    // Generous, because other suites may run beside this one.
    testTimeout: 240_000,
    hookTimeout: 240_000,
    expect: { poll: { timeout: 120_000, interval: 10 } },
    fileParallelism: false,
  },
});
