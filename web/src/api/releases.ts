// The releases of a service or an application, with what its history says about them.
import { type JudgedRelease, withSetbacks } from "../lib/versions";
import { pathOf, url } from "./client";
import { type Refresh, type Resource, useResource } from "./resource";
import type { History, Release } from "./types";

const HISTORY_ENTRIES = 200;

interface Releases extends Resource<JudgedRelease[]> {
  /** The newest version, once it is known not to have failed. An older one could be a downgrade. */
  suggested?: string;
}

export function useReleases(service: string, refresh?: Refresh): Releases {
  const { data, error } = useResource<{ releases: Release[] }>(pathOf("services", service, "releases"), refresh);
  const history = useResource<History>(url("history", { service, limit: HISTORY_ENTRIES }), refresh).data;
  const releases = data && withSetbacks(data.releases, history?.entries ?? []);
  const newest = releases?.[0];
  return { data: releases, error, suggested: history && !newest?.setback ? newest?.version : undefined };
}
