import preact from "@preact/preset-vite";
import { defineConfig } from "vite";

// Names of files carry no hash: a build that changed nothing changes no file, and the server lets nobody keep them.
export default defineConfig({
  plugins: [preact()],
  base: "./",
  server: { proxy: { "/v1": process.env.FLINK_GO ?? "http://127.0.0.1:8081" } },
  build: {
    target: "es2022",
    license: { fileName: "licenses.txt" }, // The licenses of the bundled libraries demand their notices.
    modulePreload: { polyfill: false },
    rolldownOptions: {
      output: { entryFileNames: "app.js", chunkFileNames: "[name].js", assetFileNames: "[name][extname]" },
    },
  },
});
