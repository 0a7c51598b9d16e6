/**
 * Detects that Block Public Access refused a migrated bucket policy, and builds the commands that allow it.
 */
import { parsePolicy } from '../../policy/document.ts';
import { isPublicStatement } from '../../policy/public.ts';
import type { Destination } from '../copier/destination.ts';
import { ignoring } from '../sdk/errors.ts';
import { awsCommand } from './aws-command.ts';
import { type Item, lastPartOf, ofKind } from './items.ts';
import type { Inventory } from './read/inventory.ts';
import { policyText } from './write/writer.ts';

/** These settings allow a public policy, and still block public ACLs. */
const RELAXED = { 'public-access-block-configuration': 'BlockPublicAcls=true,IgnorePublicAcls=true' };

interface Refusal {
  readonly item: Item;
  /** The item's name at the source. */
  readonly sourceName: string;
  readonly source: Inventory;
  readonly to: Destination;
  readonly profile: string | undefined;
}

/**
 * Returns the commands that relax Block Public Access for a refused bucket policy. Returns undefined if the
 * refusal has another cause, or if the source has RestrictPublicBuckets on: the commands would then expose a
 * bucket that is not public at the source.
 */
export async function findUnblockCommand(refusal: Refusal): Promise<string | undefined> {
  const { item, sourceName, source, to, profile } = refusal;
  if (item.kind !== 'bucket-policy' || item.value === undefined) return undefined;
  if (!parsePolicy(policyText(item.value), 'resource').statements.some(isPublicStatement)) return undefined;
  const blocks = [
    ...ofKind(source.items.values(), 'account-block'),
    ...ofKind(source.items.values(), 'block').filter(({ arn }) => sourceName === `${arn}#policy`),
  ];
  if (blocks.some(({ value }) => value?.RestrictPublicBuckets)) return undefined;

  const [Bucket, AccountId] = [lastPartOf(item.arn), to.identity.account];
  const target = { profile, url: to.endpoint.url };
  const reads = [
    {
      reply: to.s3(item.region).getPublicAccessBlock({ Bucket }),
      command: awsCommand('s3api put-public-access-block', target, { bucket: Bucket, ...RELAXED }),
    },
    {
      reply: to.s3Control().getPublicAccessBlock({ AccountId }),
      command: awsCommand('s3control put-public-access-block', target, {
        'account-id': AccountId,
        ...RELAXED,
      }),
    },
  ];
  const commands = await Promise.all(
    reads.map(async ({ reply, command }) => {
      const found = await reply.catch(ignoring('NoSuchPublicAccessBlockConfiguration'));
      return found?.PublicAccessBlockConfiguration?.BlockPublicPolicy ? [command] : [];
    }),
  );
  return commands.flat().join(' && ') || undefined;
}
