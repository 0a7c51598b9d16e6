/**
 * The operator on call. An alert may fire only if the year has given it a cause that needs a person, and the
 * step that it names must then end it. Any other problem must end before its alert would fire.
 */
import assert from 'node:assert/strict';
import { DAY_MS } from '../../../src/base/clock.ts';
import { allProblems } from '../../../src/operator/subsystems.ts';
import { eventually } from './clock.ts';
import type { Site } from './site.ts';

interface Remediation {
  /** The words of the alert's advice that `apply` follows. */
  readonly advice: string;
  hasCause(site: Site): boolean;
  apply(site: Site): Promise<unknown> | undefined;
}

const REMEDIATIONS: Readonly<Record<string, Remediation>> = {
  ReviewsOverdue: {
    advice: 'lockholm custodians review',
    // Cho reviews nothing until she is reminded.
    hasCause: (site) => Date.now() - site.reviewedAt > 30 * DAY_MS,
    apply: (site) => site.reviewActions(),
  },
  ClockJumped: {
    advice: 'lockholm admin clock acknowledge --yes',
    hasCause: (site) => site.wasLongOff,
    async apply(site) {
      await site.runApproved('admin clock acknowledge --yes');
      site.wasLongOff = false;
    },
  },
  RowsRefused: {
    advice: 'lockholm admin scrub --acknowledge',
    hasCause: (site) => site.rowDamagedAt !== undefined,
    async apply(site) {
      await site.awaitRepair('row', site.rowDamagedAt ?? assert.fail());
      await site.operator.run('admin scrub --acknowledge');
      site.rowDamagedAt = undefined;
    },
  },
  CertificateExpiring: {
    advice: 'Replace its files, and run `lockholm admin reload`',
    hasCause: (site) => site.renewCertificate !== undefined,
    apply: (site) => site.renewCertificate?.(),
  },
};

const DELAY_MS = new Map(allProblems.map(({ kind, minutes }) => [kind, minutes * 60_000]));

/** How often each alert has fired. */
export const fired = new Map<string, number>();

/** Returns when no server reports a problem. */
export async function attendToAlerts(site: Site): Promise<void> {
  const applied = new Set<string>();
  const since = new Map<string, number>();
  for (;;) {
    const alert = await eventually('the problems to end', async () => {
      const statuses = await Promise.all(site.servers.map((server) => site.status(server)));
      const problems = statuses.flatMap(({ Problems }) => Problems);
      for (const kind of since.keys()) if (!problems.some(({ Kind }) => Kind === kind)) since.delete(kind);
      const due = problems.find(({ Kind }) => {
        if (applied.has(Kind)) return false;
        const age = Date.now() - since.getOrInsert(Kind, Date.now());
        return REMEDIATIONS[Kind]?.hasCause(site) || age >= (DELAY_MS.get(Kind) ?? 0);
      });
      if (due === undefined)
        assert.equal(problems.map((one) => `${one.Kind} (${one.Detail})`).join(', '), '');
      return due;
    });
    if (alert === undefined) return;
    const { Kind, Detail, Advice } = alert;
    const remedy = REMEDIATIONS[Kind];
    assert.ok(remedy?.hasCause(site), `the alert ${Kind} fired, although no person was needed: ${Detail}`);
    assert.ok(remedy && Advice.includes(remedy.advice), `the alert ${Kind} names another step: ${Advice}`);
    await remedy.apply(site);
    applied.add(Kind);
    fired.set(Kind, (fired.get(Kind) ?? 0) + 1);
  }
}
