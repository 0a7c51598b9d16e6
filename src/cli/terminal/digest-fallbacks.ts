/** Lists the processes that sign digests in JavaScript, for `lockholm status` and `lockholm doctor`. */
import type { Status } from '@lockholm/operator/operations/get-status';

/** Returns a sentence for the engine and for each HSM that cannot use OpenSSL for digests. */
export function describeDigestFallbacks({ DigestFallback, HsmClusters }: Status): readonly string[] {
  const hsms = HsmClusters.flatMap(({ Hsms }) => Hsms);
  return [{ HsmId: undefined, DigestFallback }, ...hsms].flatMap(({ HsmId, DigestFallback: reason }) =>
    reason === undefined
      ? []
      : `The ${HsmId === undefined ? 'engine' : `HSM ${HsmId}`} signs digests in JavaScript, which is slow and not constant-time, because ${reason}.`,
  );
}
