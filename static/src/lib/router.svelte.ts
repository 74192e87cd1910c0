import { href, parseRoute, type Route } from "./route";
import { confirmLeaving } from "./unsaved.svelte";

class Router {
  route = $state.raw<Route>(parseRoute(location.hash));
  readonly page = $derived(this.route.path[0] ?? "dashboard");

  constructor() {
    addEventListener("hashchange", ({ oldURL }) => {
      if (confirmLeaving()) this.route = parseRoute(location.hash);
      else history.pushState(null, "", oldURL);
    });
  }

  go(path: string[], parameters: Record<string, string> = {}): void {
    location.hash = href(path, parameters);
  }
}

export const router = new Router();
