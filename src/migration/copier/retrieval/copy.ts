/**
 * Copies the object versions that plan.ts selects from the restored backup to the live server, using the
 * same code as a migration. A version that cannot be restored is reported, and does not stop the others.
 */
import type { IncomingHttpHeaders } from 'node:http';
import {
  DATA_KEY_HEADER,
  HISTORY_PARAMETER,
  sourceHeaders,
  UNWRAP_PARAMETER,
} from '@lockholm/base/aws/migration';
import { parseXml } from '@lockholm/platform/api/rest-xml/xml';
import type { Headers } from '../objects/connection.ts';
import { isSuperseded, readBucketSettings, VersionCopier } from '../objects/copy.ts';
import { addressOf, type VersionAddress, type VersionDetails } from '../objects/details.ts';
import { isTransient, RequestError, reportError } from '../objects/errors.ts';
import { forEachPlan } from '../objects/for-each-key.ts';
import { BUCKET_KEY, KEY_ID, SSE } from '../objects/headers.ts';
import { listPair } from '../objects/listing.ts';
import type { ListedVersion } from '../objects/page.ts';
import type { RetrievalJob } from './plan.ts';
import { needsVersioning, originOf, planKey, planRetrieval, type RetrievalPlan, readsAlike } from './plan.ts';
import { reportSkipped } from './problems.ts';

/**
 * The header that lists an object's earlier KMS keys, as sent for a delete marker. The list is empty, because
 * a delete marker is never encrypted.
 */
const NO_HISTORY: Headers = { [sourceHeaders.history]: Buffer.from('{"earlier":[]}').toString('base64') };

/**
 * Copies all selected objects. `token` comes from the operator call RetrieveObjects, and authorizes the
 * writes. Reports the problems of single objects, and rejects with any other error.
 */
export async function copySelection(job: RetrievalJob, token: string): Promise<void> {
  const settings = await readBucketSettings(job);
  const copier = new VersionCopier({ ...job, ...settings });

  const write: Write = async (plan, version, top) => {
    const { key, sourceVersions } = plan;
    const { [DATA_KEY_HEADER]: lacksKey, ...history } =
      version.size === undefined ? NO_HISTORY : await readHistory(job, key, version);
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
    const listed = addressOf(key, version, version === sourceVersions[0]);
    const address =
      lacksKey === undefined ? listed : await withDataKey(job, settings.sourceDetails, listed, described);
    const id = await copier.copy(address, version, {
      stated,
      describe: (original) => ({ ...encryptionHeadersOf(original), ...described }),
    });
    return { ...version, id, sourceName: originOf(version) };
  };

  await forEachPlan(job, planRetrieval(job), async (first) => {
    for (let plan = first; ; ) {
      if (!settings.keepsVersions && needsVersioning(plan, job.overwrites))
        return reportSkipped(job, 'not-versioned', plan.key);
      try {
        return await copyKey(job, plan, write);
      } catch (error) {
        // If another client has written the object meanwhile, plan again. Fail if the listing shows no
        // change.
        if (!isSuperseded(error)) throw error;
        const next = planKey(await listPair(job, plan.key), job.overwrites);
        if (
          next.destinationVersions[0]?.id === plan.destinationVersions[0]?.id &&
          next.destinationVersions[0]?.date === plan.destinationVersions[0]?.date
        )
          throw error;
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
  const { key, sourceVersions, destinationVersions, pending, skipped } = plan;
  let [top] = destinationVersions;
  for (const version of pending) {
    // Skip the backup's newest version if the live server already returns the same data.
    if (version === sourceVersions[0] && readsAlike(version, top)) continue;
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

/**
 * Has the live server decrypt the data key of a version under a key store, and returns the address with which
 * the temporary copy can then read the version.
 */
async function withDataKey(
  { destination }: RetrievalJob,
  details: VersionDetails,
  address: VersionAddress,
  described: Headers,
): Promise<VersionAddress> {
  const tags = await details.readTags(address);
  const headers = {
    ...described,
    [SSE]: 'aws:kms',
    ...(tags.length > 0 && { 'x-amz-tagging': tags.join('&') }),
  };
  const request = { method: 'POST', key: address.key, query: { [UNWRAP_PARAMETER]: '' }, headers } as const;
  const body = await destination.fetch(request).catch((error: unknown) => {
    const isUnusable = error instanceof RequestError && error.code === 'KMS.KMSInvalidStateException';
    throw isUnusable ? new RequestError('destination', error.status, 'KeyStore', '', error) : error;
  });
  const dataKey = parseXml(body, 'UnwrapDataKeyResult').one('DataKey')?.text ?? '';
  return { ...address, headers: { ...address.headers, [DATA_KEY_HEADER]: dataKey } };
}

/** Returns the headers that give a copy the encryption of its original. */
function encryptionHeadersOf(original: IncomingHttpHeaders): Headers {
  const { [SSE]: algorithm, [KEY_ID]: keyArn, [BUCKET_KEY]: usesBucketKey = 'false' } = original;
  if (algorithm === undefined) return {};
  if (algorithm === 'AES256') return { [SSE]: algorithm };
  return {
    [SSE]: String(algorithm),
    [BUCKET_KEY]: String(usesBucketKey),
    ...(keyArn !== undefined && { [KEY_ID]: String(keyArn) }),
  };
}

/** Returns the headers that describe a version's encryption history, from the temporary copy. */
async function readHistory({ source }: RetrievalJob, key: string, { id }: ListedVersion): Promise<Headers> {
  const body = await source.fetch({ method: 'GET', key, query: { [HISTORY_PARAMETER]: '', versionId: id } });
  return JSON.parse(body.toString());
}
