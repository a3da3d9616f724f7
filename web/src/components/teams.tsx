import type { TeamQuota } from "../api/types";
import { bytes } from "../lib/format";
import { Card } from "./layout";
import { Meter } from "./values";

export function TeamQuotas({ teams }: { teams: Record<string, TeamQuota> }) {
  return (
    <Card title="Teams">
      <div class="scroll">
        <table>
          <thead>
            <tr>
              <th>Team</th>
              <th>Memory</th>
              <th>Quota used</th>
            </tr>
          </thead>
          <tbody>
            {Object.entries(teams).map(([name, { memory_used: used, memory_quota: quota }]) => (
              <tr key={name}>
                <td class="name">{name}</td>
                <td>{bytes(used)} of {bytes(quota)}</td>
                <td><Meter share={used / Math.max(quota, 1)} /></td>
              </tr>
            ))}
          </tbody>
        </table>
      </div>
    </Card>
  );
}
