/**
 * Copies the object versions that plan.ts selects from the restored backup to the live server, using the
 * same code as a migration. A version that cannot be restored is reported, and does not stop the others.
 * In a plan, `there` lists the versions in the backup, and `here` lists those on the live server.
 */
import { HISTORY_PARAMETER, sourceHeaders } from '../../../base/aws/migration.ts';
import type { Headers } from '../objects/connection.ts';
import { BucketCopy, isSuperseded } from '../objects/copy.ts';
import { addressOf } from '../objects/details.ts';
import { isTransient, reportError } from '../objects/errors.ts';
import { forEachPlan } from '../objects/for-each-key.ts';
import { listPair } from '../objects/listing.ts';
import { type ListedVersion, NULL_VERSION } from '../objects/page.ts';
import type { RetrievalJob } from './plan.ts';
import { needsVersioning, originOf, planKey, planRetrieval, type RetrievalPlan, readsAlike } from './plan.ts';
import { reportSkipped } from './problems.ts';

/**
 * The header that lists an object's earlier KMS keys, as sent for a delete marker. The list is empty, because
 * a delete marker is never encrypted.
 */
const NO_HISTORY = { [sourceHeaders.history]: Buffer.from('{"earlier":[]}').toString('base64') };

/**
 * Copies all selected objects. `token` comes from the operator call RetrieveObjects, and authorizes the
 * writes. Reports problems and rejects in the same way as `copyBucket`.
 */
export async function copySelection(job: RetrievalJob, token: string): Promise<void> {
  const copy = await BucketCopy.open(job).catch((error: unknown) => reportError(job, error));
  if (copy === undefined) return;

  const write: Write = async (plan, version, top) => {
    const { key, there } = plan;
    const history = version.size === undefined ? NO_HISTORY : await readHistory(job, key, version);
    const described: Headers = { ...history, [sourceHeaders.retrieval]: token };
    // These headers identify the original version, and the version that the write expects to be the newest.
    const stated = {
      [sourceHeaders.retrieval]: token,
      [sourceHeaders.history]: described[sourceHeaders.history] ?? '',
      [sourceHeaders.version]: encodeURIComponent(originOf(version)),
      [sourceHeaders.date]: new Date(version.date).toISOString(),
      ...(top && { [sourceHeaders.after]: `${top.id}:${Math.floor(top.date / 1000)}` }),
      ...(version.exposures && { [sourceHeaders.exposures]: version.exposures }),
    };
    const reply = await copy.copyVersion(
      addressOf(key, version, version === there[0]),
      version,
      stated,
      described,
    );
    const id = String(reply['x-amz-version-id'] ?? NULL_VERSION);
    job.onCopied({ key, sourceVersion: version.id, version: id, bytes: version.size ?? 0 });
    return { ...version, id, sourceName: originOf(version) };
  };

  await forEachPlan(job, planRetrieval(job), async (first) => {
    for (let plan = first; ; ) {
      if (!copy.keepsVersions && needsVersioning(plan, job.overwrites))
        return reportSkipped(job, 'not-versioned', plan.key);
      try {
        return await copyKey(job, plan, write);
      } catch (error) {
        // If another client has written the object meanwhile, plan again. Fail if the listing shows no
        // change.
        if (!isSuperseded(error)) throw error;
        const next = planKey(await listPair(job, plan.key), job.overwrites);
        if (next.here[0]?.id === plan.here[0]?.id && next.here[0]?.date === plan.here[0]?.date) throw error;
        plan = next;
      }
    }
  });
}

/**
 * Writes a version above `top`, the newest version on the live server. Returns the new version as a listing
 * would show it.
 */
type Write = (
  plan: RetrievalPlan,
  version: ListedVersion,
  top: ListedVersion | undefined,
) => Promise<ListedVersion>;

async function copyKey(job: RetrievalJob, plan: RetrievalPlan, write: Write): Promise<void> {
  const { key, there, here, pending, skipped } = plan;
  let [top] = here;
  for (const version of pending) {
    // Skip the backup's newest version if the live server already returns the same data.
    if (version === there[0] && readsAlike(version, top)) continue;
    try {
      top = await write(plan, version, top);
    } catch (error) {
      // Stop at a conflict or an outage. The next attempt continues here, which keeps the versions in order.
      if (isSuperseded(error) || isTransient(error)) throw error;
      reportError(job, error, key);
    }
  }
  if (skipped !== undefined) reportSkipped(job, skipped, key);
}

/** Returns the headers that describe a version's encryption history, from the temporary copy. */
async function readHistory({ origin }: RetrievalJob, key: string, { id }: ListedVersion): Promise<Headers> {
  const body = await origin.fetch({ method: 'GET', key, query: { [HISTORY_PARAMETER]: '', versionId: id } });
  return JSON.parse(body.toString());
}
