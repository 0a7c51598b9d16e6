/**
 * Small requests that are expensive because of what an account has stored. Preparing them takes too long for
 * a test.
 */
import { callOperator } from '../../src/cli/client/operator-client.ts';
import { form, type HostileCall, senderOf, setUp } from './hostile-calls.ts';
import { type Message, s3Message, send, type Target } from './requests.ts';
import { makeKey } from './workload.ts';

const VOLUMES = 1000;
const AT_ONCE = 20;
/** Each quotation mark takes six bytes in XML. */
const quotes = (count: number): string => '%22'.repeat(count);

/** Creates 1,000 volumes with 50 long tags each, whose description takes 112 MiB. */
export async function createTaggedVolumes(target: Target): Promise<void> {
  const tags = Array.from({ length: 50 }, (_, i) => {
    const name = `TagSpecification.1.Tag.${i + 1}`;
    return `${name}.Key=${i}${quotes(125)}&${name}.Value=${quotes(256)}`;
  });
  const settings = ['AvailabilityZone=us-east-1a', 'Size=1', 'TagSpecification.1.ResourceType=volume'];
  const messages = Array<Message>(VOLUMES / AT_ONCE).fill(form('ec2', 'CreateVolume', ...settings, ...tags));
  await Promise.all(Array.from({ length: AT_ONCE }, () => setUp(target, ...messages)));
}

/** Creates a bucket whose objects are each under a key of their own. */
async function createBucket(target: Target, name: string, keys: number): Promise<void> {
  await setUp(target, s3Message('PUT', `/${name}`));
  for (let i = 0; i < keys; i++) {
    const encryption = {
      'x-amz-server-side-encryption': 'aws:kms',
      'x-amz-server-side-encryption-aws-kms-key-id': await makeKey(target),
    };
    await setUp(target, { ...s3Message('PUT', `/${name}/${i}`, encryption), body: 'a' });
  }
}

export const custodyQuestion: HostileCall = {
  name: 'custody-bucket',
  answer: /^200/,
  async prepare(target) {
    await createBucket(target, 'twelve-keys', 12);
    return {
      service: 'lockholm',
      method: 'POST',
      path: '/',
      headers: { 'content-type': 'application/x-amz-json-1.1', 'x-amz-target': 'Lockholm.AskCustody' },
      body: JSON.stringify({ Who: 'operator', Subject: 's3://twelve-keys' }),
    };
  },
};

export interface HostileRead extends Pick<HostileCall, 'name' | 'answer'> {
  /** Creates the resources, and returns a function that reads once. It resolves with a text for `answer`. */
  prepare(target: Target, folder: string): Promise<() => Promise<string>>;
}

export const hostileReads: readonly HostileRead[] = [
  {
    ...custodyQuestion,
    prepare: async (target) => {
      const message = await custodyQuestion.prepare(target);
      return async () => (await senderOf(target, message))();
    },
  },
  {
    name: 'custody-report',
    answer: /many-keys/,
    async prepare(target, folder) {
      await createBucket(target, 'many-keys', 200);
      return async () => (await callOperator(folder, 'ReportCustody', { Subject: 's3://many-keys' })).Report;
    },
  },
  {
    name: 'large-volumes',
    answer: /^200 \d{9} bytes$/,
    async prepare(target) {
      await createTaggedVolumes(target);
      return async () => {
        const describe = () => send(target, form('ec2', 'DescribeVolumes'));
        const unread = await Promise.all(Array.from({ length: 8 }, describe));
        const read = await describe();
        let bytes = 0;
        for await (const chunk of read) bytes += chunk.length;
        for (const each of unread) each.destroy();
        return `${read.statusCode} ${bytes} bytes`;
      };
    },
  },
];
