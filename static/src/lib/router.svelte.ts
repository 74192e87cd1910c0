import { href, parseRoute, type Route, type RouteParameters } from "./route";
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

  /** Changes the parameters of the current page, without a step in the browser's history. */
  replace(parameters: RouteParameters): void {
    history.replaceState(null, "", href(this.route.path, parameters));
    this.route = parseRoute(location.hash);
  }

  /** What a page has noted about this step of the browser's history. */
  get note(): unknown {
    return history.state;
  }

  set note(note: unknown) {
    history.replaceState(note, "");
  }

  go(path: string[], parameters: RouteParameters = {}): void {
    location.hash = href(path, parameters);
  }
}

export const router = new Router();
