import { defineConfig } from "vitest/config";

/** The bundle for replicas is built separately, so that the main one stays a single file. They share the class of errors. */
const sharedErrors = {
  name: "shared-errors",
  enforce: "pre" as const,
  resolveId: (source: string) => (source.endsWith("/photon-error.js") ? { id: "./index.js", external: true } : null),
};

export default defineConfig(({ mode }) => ({
  plugins: mode === "sync" ? [sharedErrors] : [],
  build: {
    emptyOutDir: mode !== "sync",
    target: "es2023",
    // Applications minify their own bundles. Only local and private names are shortened, so that stack traces stay readable.
    minify: false,
    lib: { entry: mode === "sync" ? ["src/sync.ts"] : ["src/index.ts", "src/react.ts"], fileName: (_, name) => `${name}.js`, formats: ["es"] },
    rolldownOptions: {
      external: ["react"],
      // Leaves out the comment with the name of each source file.
      experimental: { attachDebugInfo: "none" },
      output: { comments: false, minify: { compress: true, mangle: { toplevel: false, keepNames: true }, codegen: { removeWhitespace: false } } },
    },
  },
  test: {
    include: ["test/*.test.ts"],
    // Generous, because other suites may run beside this one.
    testTimeout: 240_000,
    hookTimeout: 240_000,
    expect: { poll: { timeout: 120_000, interval: 10 } },
    fileParallelism: false,
  },
}));
