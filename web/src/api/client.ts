// Requests to the master, and the token that they carry.
import { Store } from "../lib/store";
import type { Actions, Session } from "./types";

const TOKEN_KEY = "clusterctl.token";
const UNAUTHORIZED = 401;
const FIRST_SERVER_ERROR = 500;
const RETRY_MS = 2000;

export type Login =
  | { state: "checking" }
  | { state: "out"; reason: string }
  | { state: "in"; session: Session; actions: Actions["actions"] };

export const login = new Store<Login>({ state: "checking" });
let token = "";
/** The tabs of one browser pass a pasted token on, so that it need not be stored for longer than they live. */
const tabs = new BroadcastChannel(TOKEN_KEY);
interface TabMessage {
  kind: "ask" | "offer" | "end";
  token?: string;
}
const tellTabs = (message: TabMessage) => tabs.postMessage(message);

export class ApiError extends Error {
  /** `code` is the kind of the error, such as "not-found". */
  constructor(message: string, readonly status: number, readonly code?: string) {
    super(message);
  }
}

export function messageOf(error: unknown): string {
  return error instanceof ApiError ? error.message : "The master did not answer.";
}

/** Appends the parameters that have a value. */
export function url(path: string, parameters: Record<string, string | number | boolean | undefined>): string {
  const query = new URLSearchParams();
  for (const [name, value] of Object.entries(parameters)) {
    if (value !== undefined && value !== "" && value !== false) query.set(name, String(value));
  }
  return `${path}?${query.toString()}`;
}

export function pathOf(...segments: string[]): string {
  return segments.map(encodeURIComponent).join("/");
}

async function errorOf(response: Response): Promise<ApiError> {
  // A proxy's error page is not JSON.
  const body = (await response.json().catch(() => ({}))) as { error?: string; code?: string };
  const message = body.error ?? `The master answered with HTTP status ${response.status}.`;
  return new ApiError(message, response.status, body.code);
}

async function send(path: string, bearer: string, init: RequestInit): Promise<Response> {
  const headers = new Headers({ Authorization: `Bearer ${bearer}` });
  if (init.body) headers.set("Content-Type", "application/json");
  const response = await fetch(`api/v1/${path}`, { ...init, headers, cache: "no-store" });
  if (!response.ok) throw await errorOf(response);
  return response;
}

function isUnauthorized(error: unknown): boolean {
  return error instanceof ApiError && error.status === UNAUTHORIZED;
}

function forgetToken(reason: string): void {
  token = "";
  sessionStorage.removeItem(TOKEN_KEY);
  localStorage.removeItem(TOKEN_KEY);
  login.set({ state: "out", reason });
}

/** Only the token of a login link is in the local storage. */
function whyEnded(bearer: string): string {
  return localStorage.getItem(TOKEN_KEY) === bearer
    ? "The login has ended. It lasts 12 hours, or until its master stops. A restarted master prints a new link."
    : "The token has expired or was revoked.";
}

export async function request(path: string, init: RequestInit): Promise<Response> {
  const bearer = token;
  try {
    return await send(path, bearer, init);
  } catch (error) {
    if (isUnauthorized(error) && bearer === token) forgetToken(whyEnded(bearer));
    throw error;
  }
}

export async function get<T>(path: string, signal: AbortSignal): Promise<T> {
  return (await (await request(path, { signal })).json()) as T;
}

export async function post<T>(path: string, body: object, signal?: AbortSignal): Promise<T> {
  return (await (await request(path, { method: "POST", body: JSON.stringify(body), signal })).json()) as T;
}

/** Returns false if the master could not answer. Without `storage`, the token is one that this browser has kept. */
async function openSession(bearer: string, method: string, storage?: Storage): Promise<boolean> {
  try {
    const session = (await (await send("session", bearer, { method })).json()) as Session & { token?: string };
    if (session.services.length > 0) {
      const reason = `The token ${session.name} has the role ${session.role}, and is limited to its services. ` +
        "The dashboard needs a token for all services.";
      login.set({ state: "out", reason });
      return true;
    }
    const accepted = session.token ?? bearer;
    if (storage) sessionStorage.removeItem(TOKEN_KEY);
    storage?.setItem(TOKEN_KEY, accepted);
    const { actions } = (await (await send("actions", accepted, {})).json()) as Actions;
    token = accepted;
    login.set({ state: "in", session, actions });
    return true;
  } catch (error) {
    if (isUnauthorized(error) && !storage) forgetToken(whyEnded(bearer));
    else login.set({ state: "out", reason: messageOf(error) });
    return error instanceof ApiError && error.status < FIRST_SERVER_ERROR;
  }
}

/** The resulting token expires, so all tabs may share it. */
export async function logInWithCode(code: string): Promise<void> {
  await openSession(code, "POST", localStorage);
}

/** Such a token does not expire, so it is kept only as long as a tab has it. */
export async function logInWithToken(pasted: string): Promise<void> {
  await openSession(pasted, "GET", sessionStorage);
}

const storedToken = () => sessionStorage.getItem(TOKEN_KEY) ?? localStorage.getItem(TOKEN_KEY);

/** Keeps trying while the master is starting or away. */
export async function resumeSession(): Promise<void> {
  const stored = storedToken();
  if (!stored) {
    login.set({ state: "out", reason: "" });
    tellTabs({ kind: "ask" });
  } else if (!(await openSession(stored, "GET"))) {
    setTimeout(() => {
      if (login.value.state !== "in" && storedToken()) void resumeSession();
    }, RETRY_MS);
  }
}

export async function logOut(): Promise<void> {
  const bearer = token;
  forgetToken("");
  tellTabs({ kind: "end", token: bearer });
  // If the master is unreachable, the token stays valid there until it expires.
  await send("session", bearer, { method: "DELETE" }).catch(() => undefined);
}

tabs.onmessage = ({ data }: MessageEvent<TabMessage>) => {
  const pasted = sessionStorage.getItem(TOKEN_KEY);
  if (data.kind === "ask" && pasted && pasted === token) tellTabs({ kind: "offer", token });
  if (data.kind === "offer" && data.token && !storedToken()) void logInWithToken(data.token);
  if (data.kind === "end" && data.token === token) forgetToken("");
};
