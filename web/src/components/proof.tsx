// The last check of an instance's repository, and the last trial restore from it.
import type { Proof } from "../api/types";
import { Status } from "./status";
import { Age } from "./values";

function Outcome({ name, proof }: { name: string; proof: Proof | undefined }) {
  return (
    <span title={proof?.failure}>
      {proof?.at ? <>{name} <Age of={proof.at} suffix=" ago" /></> : `never ${name}`}
      {proof?.empty_snapshot && ` (snapshot ${proof.empty_snapshot} is empty)`}
      {proof?.failure && <> <Status of="failed" /></>}
    </span>
  );
}

export function LastProof({ of: { check, verify } }: { of: { check?: Proof; verify?: Proof } }) {
  return <div><Outcome name="checked" proof={check} />, <Outcome name="verified" proof={verify} /></div>;
}
