import "@fontsource-variable/inter/wght.css";
import "@fontsource-variable/jetbrains-mono/wght.css";
import "./styles/tokens.css";
import "./styles/base.css";
import "./styles/controls.css";
import "./lib/language";

import { mount } from "svelte";
import App from "./App.svelte";
import { guardDoubleClicks } from "./lib/clicks";

guardDoubleClicks();

const target = document.getElementById("app");
if (target) mount(App, { target });
