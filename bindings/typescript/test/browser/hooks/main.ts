import { createClient, PhotonError } from "@photondb/sdk";
import { createReplica } from "@photondb/sdk/sync";
import { hydrateRoot } from "react-dom/client";
import { pageOf } from "./page.js";

const r = createClient({ urls: import.meta.env["VITE_PHOTONDB_URL"], offline: true, timeoutMs: 120_000 });
Object.assign(globalThis, { r, createReplica, PhotonError });
hydrateRoot(document.getElementById("app")!, pageOf(r));
