import { svelte } from "@sveltejs/vite-plugin-svelte";
import { loadEnv } from "vite";
import { defineConfig } from "vitest/config";

export default defineConfig(({ mode }) => {
  const environment = loadEnv(mode, ".", "PHOTONDB_");
  // The server that `npm run dev` connects to.
  const server = environment["PHOTONDB_URL"] ?? "http://localhost:8080";
  return {
    // Use relative URLs, so that the pages work under any path.
    base: "./",
    plugins: [svelte()],
    build: {
      outDir: environment["PHOTONDB_ADMIN_OUT"] ?? "dist",
      emptyOutDir: true,
      target: "es2023",
      // The first versions with `light-dark()`, which both themes need.
      cssTarget: ["chrome123", "firefox120", "safari17.5"],
      // The content security policy forbids `data:` addresses and inline scripts.
      assetsInlineLimit: 0,
      modulePreload: { polyfill: false },
      reportCompressedSize: false,
      chunkSizeWarningLimit: 1000,
      // The licences of the packages must be distributed with them.
      license: { fileName: "licences.md" },
    },
    server: {
      // The pages import the sources of the SDK.
      fs: { allow: [".", "../bindings/typescript/src"] },
      proxy: {
        "/api": { target: server, ws: true, changeOrigin: true },
        "/v1": { target: server, changeOrigin: true },
        "/_metrics": { target: server, changeOrigin: true },
      },
    },
    test: { include: ["src/**/*.test.ts"], environment: "node" },
  };
});
