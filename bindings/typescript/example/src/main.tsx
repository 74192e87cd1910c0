import { useAuth } from "@photondb/sdk/react";
import { StrictMode } from "react";
import { createRoot } from "react-dom/client";
import { r } from "./db";
import { FromMail, useMailLink } from "./FromMail";
import { Lists } from "./Lists";
import { Login } from "./Login";

function App() {
  const { user } = useAuth(r);
  const link = useMailLink();
  if (link) return <FromMail key={link.code} link={link} />;
  return user ? <Lists key={user.uid} user={user} /> : <Login />;
}

createRoot(document.getElementById("app")!).render(<StrictMode><App /></StrictMode>);
void navigator.serviceWorker?.register("/service-worker.js");
