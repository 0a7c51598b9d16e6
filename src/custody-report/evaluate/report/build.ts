/**
 * Builds the custody report's section about one "subject": a key, bucket, object, volume or HSM cluster. The
 * section has the answers for all parties, the history of the key material, and costs. Subjects whose facts
 * (the input of the custody rules) are equivalent form a group, which is evaluated only once.
 */

import { type Actor, actorsOf, UNDECLARED_JURISDICTION } from '@lockholm/custody-rules/actors';
import { toIsoTime } from '@lockholm/custody-rules/basis';
import type { Subject } from '@lockholm/custody-rules/evaluate-facts';
import { factsOfKind } from '@lockholm/custody-rules/facts';
import { compareLevels, levelOf } from '@lockholm/custody-rules/levels';
import { canHaveJurisdiction } from '@lockholm/custody-rules/placeholders';
import { exposuresOfSubject } from '@lockholm/custody-rules/table';
import { verdictGroupOf } from '@lockholm/custody-rules/verdict-group';
import { isToBeDeleted, sameMaterial } from '@lockholm/kms';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import type { AccessPath } from '../../collect/access.ts';
import type { Collected, HsmFacts } from '../../collect/index.ts';
import { clusterState, keyStateNow } from '../../collect/state.ts';
import type { FoundSubject, KeyHistory, MaterialHistory } from '../../collect/subjects.ts';
import { type Figure, hsmCosts, hsmMonth, keyCosts, keyMonth } from '../model/cost.ts';
import { declareJurisdiction } from '../model/declare-commands.ts';
import { exposuresOf } from '../model/exposure.ts';
import type { ArrangementName, LineageReport, SubjectReport } from '../model/report.ts';
import { type Group, withExposures } from '../model/subject-group.ts';
import { type Evidence, LevelRater } from '../rate/level-rater.ts';
import { rateEverybody } from '../rate/rating.ts';
import { findSeizable } from '../rate/seizure.ts';
import { type Circumstances, circumstancesOf } from './circumstances.ts';
import { diskState } from './disk-state.ts';

export interface BuildParts {
  readonly rows: Rows;
  readonly collect: (found: FoundSubject) => Promise<Collected & Evidence>;
  readonly hsm: HsmFacts;
  readonly unusableReason: (keyArn: string) => Promise<string | undefined>;
  readonly now: number;
  /** The number of objects under each material, or undefined if they were not counted. */
  readonly objects: ReadonlyMap<string, number> | undefined;
  /** The results of evaluation, keyed by group. */
  readonly groups: Map<string, Group>;
}

type HeadingMember = 'kind' | 'name' | 'account' | 'aliases' | 'arrangements' | 'state' | 'unusable';

/** A subject's section of the report. Its notes are still to be written, from `circumstances`. */
interface EvaluatedSubject {
  readonly heading: Pick<SubjectReport, HeadingMember>;
  readonly results: Omit<SubjectReport, HeadingMember | 'notes' | 'assumptions'>;
  readonly circumstances: Circumstances;
}

/**
 * Evaluates one subject, reusing the results of an equivalent subject in `parts.groups`. Rejects
 * with TooManyWays if the evaluation is too large.
 */
export async function evaluateSubject(found: FoundSubject, parts: BuildParts): Promise<EvaluatedSubject> {
  const { now } = parts;
  const collected = await parts.collect(found);
  const id = verdictGroupOf(
    [...collected.facts.facts, ...(collected.factsInUse?.facts ?? [])],
    found.subject,
  );
  const group = parts.groups.get(id) ?? evaluatedGroup(collected, found.subject);
  parts.groups.set(id, group);
  const exposed = exposuresOf(exposuresOfSubject(collected.facts, found.subject));
  const key = found.kind === 'key' ? found.keys[0] : undefined;
  const unusable = key || found.disk?.attachment ? await firstUnusableReason(found, parts) : undefined;
  const heading = {
    kind: found.kind,
    name: found.name,
    account: found.account,
    aliases: found.aliases,
    arrangements: [...new Set(found.keys.map(arrangementOf))],
    ...(key && { state: keyStateNow(key, now, collected.holdings) }),
    ...(key && unusable !== undefined && { unusable }),
    ...(found.cluster && { state: clusterState(found.cluster, collected.facts) }),
    ...(found.disk && { state: diskState(found.disk, found, collected, now, unusable !== undefined) }),
  };
  const results = {
    group: id,
    ...group,
    rows: withExposures(group.rows, exposed),
    exposed,
    paths: collected.paths.filter(({ origin }) => origin !== found.account).map(toReported),
    lineage: await lineages(found, collected, parts),
    ...outputCounts(found, collected),
    cost: found.cluster
      ? hsmCosts(await parts.hsm.hours(found.cluster, found.cluster.id), 'this cluster')
      : await costOf(key, parts),
    monthlyUsd: await monthlyCosts(found, parts),
  };
  return { heading, results, circumstances: circumstancesOf(found, collected) };
}

async function firstUnusableReason({ keys }: FoundSubject, parts: BuildParts): Promise<string | undefined> {
  for (const { record, nameInFacts, isSupposed } of keys) {
    const reason = record && !isSupposed ? await parts.unusableReason(nameInFacts) : undefined;
    if (reason !== undefined) return reason;
  }
  return undefined;
}

function evaluatedGroup(evidence: Evidence, evaluated: Subject): Group {
  const levelRater = new LevelRater(evidence, evaluated);
  const rows = actorsOf(levelRater.evaluation).map((actor) => ({
    actor: { id: actor.id, kind: actor.kind, parties: actor.parties },
    cells: levelRater.withSeizure(actor, findSeizable(levelRater.evaluation, actor)).cells,
    ...(actor.id === `authority:${UNDECLARED_JURISDICTION}` && actor.parties.some(canHaveJurisdiction)
      ? { hint: jurisdictionHint(actor) }
      : {}),
  }));
  return {
    evaluated,
    facts: evidence.facts.facts,
    ...(evidence.factsInUse && { factsInUse: evidence.factsInUse.facts }),
    answers: rateEverybody(levelRater),
    rows: rows.sort((a, b) => compareLevels(levelOf(a.cells), levelOf(b.cells))),
  };
}

const jurisdictionHint = ({ parties }: Actor): string =>
  `includes everyone with no declared jurisdiction. To get a more exact answer, declare it for each: ${declareJurisdiction(parties.find(canHaveJurisdiction) ?? '')}`;

/** Returns the encryption option that a key represents. */
function arrangementOf({ name, record, materials }: KeyHistory): ArrangementName {
  const inHsm = materials.some((material) => material.inHsm !== undefined);
  if (inHsm) return name === undefined ? 'HSM cluster used directly' : 'custom key store';
  if (record?.origin === 'EXTERNAL_KEY_STORE') return 'external key store';
  if (materials.some(({ backend }) => backend === 'volume')) return 'not encrypted';
  if (materials.some(({ backend }) => backend === 'client')) return 'key sent by clients';
  if (name === undefined || record?.manager === 'AWS') return 'default key';
  const arrivals = materials.flatMap(({ lineage }) => lineage.flatMap(({ arrival }) => arrival ?? []));
  if (arrivals.some(({ from }) => from !== undefined)) return 'HSM key exported to KMS';
  return arrivals.length > 0 || record?.origin === 'EXTERNAL' ? 'imported key' : 'customer managed key';
}

/** Returns the history of each key material that protects the subject. */
async function lineages(
  found: FoundSubject,
  { backups, facts }: Collected,
  parts: BuildParts,
): Promise<readonly LineageReport[]> {
  const evaluated = found.materials === undefined ? undefined : new Set(found.materials);
  const wanted = found.keys.flatMap((key) =>
    key.materials
      .filter(({ id, backend }) => backend !== 'volume' && (evaluated === undefined || evaluated.has(id)))
      .map((material) => ({ key, material })),
  );
  const inUse = new Set(factsOfKind(facts.facts, 'mem').map(({ secret }) => secret));
  const holding = (id: string) =>
    backups
      .filter(({ secrets }) => secrets.some(({ name }) => name === id))
      .flatMap((group) => group.backups.map((backup) => backup.id));
  return Promise.all(
    wanted.map(async ({ key, material }) => {
      const inBackups = holding(material.id);
      const counted = found.under.find((under) => under.material === material.id)?.objects;
      // A key that is used directly in HSMs never protects objects on this server.
      const mayHave = key.name !== undefined || material.inHsm === undefined ? parts.objects : undefined;
      const objects = counted ?? (mayHave && (mayHave.get(material.id) ?? 0));
      return {
        material: material.id,
        events: eventsOf(material),
        inBackups,
        outlivedByBackup: material.inHsm === undefined && !inUse.has(material.id) && inBackups.length > 0,
        sameAs: await keysWithSameMaterial(key, material, parts.rows),
        ...(objects === undefined ? {} : { objects }),
      };
    }),
  );
}

const eventsOf = ({ lineage }: MaterialHistory): LineageReport['events'] =>
  lineage.map(({ event, time, eventId, holders, arrival }) => ({
    event,
    time: toIsoTime(time),
    entry: eventId,
    holders,
    ...(arrival === undefined ? {} : { wrappedHash: arrival.wrappedHash }),
    ...(arrival?.from === undefined
      ? {}
      : {
          from: {
            clusterId: arrival.from.clusterId,
            hsmId: arrival.from.hsmId,
            lineage: arrival.from.lineage,
          },
        }),
  }));

async function keysWithSameMaterial(
  { name }: KeyHistory,
  { id, lineage }: MaterialHistory,
  rows: Rows,
): Promise<readonly string[]> {
  const fingerprint = lineage.find((record) => record.fingerprint !== '')?.fingerprint;
  if (name === undefined || fingerprint === undefined) return [];
  const all = await sameMaterial(rows, name.account, fingerprint);
  return all.filter((twin) => twin !== `${name.region}/${name.id}/${id}`);
}

function outputCounts({ keys }: FoundSubject, { keyOutputs }: Collected): Pick<SubjectReport, 'handedOut'> {
  const all = keys.flatMap(({ nameInFacts }) => keyOutputs.get(nameInFacts) ?? []);
  if (all.length === 0) return {};
  const principals = new Set(all.flatMap((one) => [...one.dataKeys.keys(), ...one.plaintexts.keys()]));
  const sum = (of: 'dataKeys' | 'plaintexts', principal: string) =>
    all.reduce((total, one) => total + (one[of].get(principal) ?? 0), 0);
  return {
    handedOut: {
      ciphertexts: all.reduce((total, one) => total + one.ciphertexts, 0),
      received: [...principals].sort().map((principal) => ({
        principal,
        dataKeys: sum('dataKeys', principal),
        plaintexts: sum('plaintexts', principal),
      })),
    },
  };
}

/**
 * Returns the costs of a key. There are none for AWS managed keys and SSE-S3, where only requests are billed.
 */
async function costOf(key: KeyHistory | undefined, { hsm, now }: BuildParts): Promise<readonly Figure[]> {
  const { record } = key ?? {};
  if (key?.name === undefined || record === undefined || record.manager === 'AWS') return [];
  const wantsHsms = key.materials.some(
    ({ inHsm, sourceHsms }) => inHsm !== undefined || sourceHsms.length > 0,
  );
  const hours = wantsHsms ? await hsm.hours(key.name) : undefined;
  const rotations = record.materials.filter(({ rotation }) => rotation !== undefined).length;
  return keyCosts({ created: record.created, now, rotations, hours });
}

/**
 * Returns the monthly cost of each key and set of HSMs that the subject needs. AWS does not bill a key that
 * is pending deletion.
 */
async function monthlyCosts(
  { keys, cluster }: FoundSubject,
  { hsm }: BuildParts,
): Promise<Record<string, number>> {
  const costs: Record<string, number> = {};
  for (const { record, name, nameInFacts, materials } of keys) {
    if (record !== undefined && record.manager !== 'AWS' && !isToBeDeleted(record))
      costs[nameInFacts] = keyMonth(record.materials.filter(({ rotation }) => rotation !== undefined).length);
    const at = cluster ?? (record && materials.some(({ inHsm }) => inHsm !== undefined) ? name : undefined);
    if (at !== undefined) costs[`HSMs of ${at.account} in ${at.region}`] = hsmMonth(await hsm.hours(at));
  }
  return costs;
}

/** Removes the members of a path's permits that only the advice needs, and that the report's format lacks. */
const toReported = (path: AccessPath): AccessPath => ({
  ...path,
  steps: path.steps.map((step) => ({
    ...step,
    permits: step.permits.map(({ document, isShared, ...permit }) => permit),
  })),
});
