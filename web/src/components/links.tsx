// The links of `connect`, with their connections on all hosts.
import { url } from "../api/client";
import { useResource } from "../api/resource";
import type { Link, Page } from "../api/types";
import { integer } from "../lib/format";
import { useOffset } from "../lib/route";
import { Pager } from "./controls";
import { Card, Loaded } from "./layout";
import { ServiceLinks } from "./values";

const PAGE_SIZE = 50;
const REFRESH_MS = 3000; // counts change without a notice

const keyOf = ({ service, name, target }: Link) => `${service} ${name} ${target}`;

function LinkRow({ link }: { link: Link }) {
  return (
    <tr>
      <th scope="row">{link.service}.{link.name}</th>
      <td><ServiceLinks services={[link.target]} /></td>
      <td class="optional number">{integer(link.hosts)}</td>
      <td class="number">{integer(link.open)}</td>
      <td class="number">{integer(link.waiting)}</td>
      <td class="number">{integer(link.failed)}</td>
      <td class="optional fill muted">{link.problems.join(" · ")}</td>
    </tr>
  );
}

/** Shows nothing while there is no link. */
export function LinkTable({ q }: { q: string }) {
  const [offset, setOffset] = useOffset();
  const links = useResource<Page<"links", Link>>(
    url("links", { q, offset, limit: PAGE_SIZE }), { everyMs: REFRESH_MS, spacingMs: 1000 });
  if (!links.data?.total) return null;
  return (
    <Card title="Links" note="Connections through each link of connect, on all hosts">
      <Loaded from={links}>
        {(page) => (
          <>
            <div class="scroll" tabIndex={0} role="group" aria-label="Connections of links">
              <table>
                <thead>
                  <tr>
                    <th>Link</th>
                    <th>To</th>
                    <th class="optional number">Hosts</th>
                    <th class="number">Open</th>
                    <th class="number">Waiting</th>
                    <th class="number">Failed</th>
                    <th class="optional">Problems</th>
                  </tr>
                </thead>
                <tbody>{page.links.map((link) => <LinkRow key={keyOf(link)} link={link} />)}</tbody>
              </table>
            </div>
            <Pager page={page} size={PAGE_SIZE} onOffset={setOffset} />
          </>
        )}
      </Loaded>
    </Card>
  );
}
