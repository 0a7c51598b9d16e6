/** Measures one account's Encrypt while another sends its most expensive calls on 256 connections. */
import { setTimeout as sleep } from 'node:timers/promises';
import { callOperator } from '../../src/cli/client/operator-client.ts';
import { credentialsIn, lockholm } from '../contenders/lockholm.ts';
import { form, hostileCalls } from '../harness/hostile-calls.ts';
import { createTaggedVolumes, custodyQuestion } from '../harness/hostile-reads.ts';
import { measureTurn, spanOf } from '../harness/measure.ts';
import { call, textIn, wireRequest } from '../harness/requests.ts';
import { makeKey, makeWorkload } from '../harness/workload.ts';
import type { Group, Subject } from './group.ts';
import { kmsSubject } from './kms-subjects.ts';

const IDLE = 'idle';
const FLOODED = 'flooded';
const CONNECTIONS = 256;
const DRAIN_TRIES = 60;

export const flood: Group = {
  name: 'flood',
  yardstick: IDLE,
  contenders: [FLOODED],
  ours: [IDLE, FLOODED],
  operations: ['Encrypt'],
  async prepare(bench) {
    const { port, pid, folder } = await bench.start(lockholm);
    const hostile = { port, credentials: credentialsIn(folder) };
    const signed = [...hostileCalls.filter(({ isUnsigned }) => !isUnsigned), custodyQuestion];
    const messages = await Array.fromAsync(signed, ({ prepare }) => prepare(hostile));
    await createTaggedVolumes(hostile);
    messages.push(form('ec2', 'DescribeVolumes', 'MaxResults=1000'));

    const { AccessKey } = await callOperator(folder, 'CreateAccount', {});
    const credentials = {
      accessKeyId: textIn(AccessKey?.AccessKeyId),
      secretAccessKey: textIn(AccessKey?.SecretAccessKey),
    };
    const target = { port, credentials };
    const { Encrypt } = await makeWorkload(target, await makeKey(target));
    const idle = kmsSubject({ name: IDLE, pid, target }, 'Encrypt', Encrypt, 1);
    const flooded: Subject = {
      name: FLOODED,
      async turn(seconds) {
        const requests = await Array.fromAsync(messages, async (message) => ({
          bytes: (await wireRequest(hostile, message)).toString('base64'),
        }));
        // The flood begins before the measurement, and ends after it.
        const plan = { ...spanOf(seconds + 3), host: '127.0.0.1', port, connections: CONNECTIONS, requests };
        const begun = Promise.withResolvers<void>();
        const flooding = measureTurn('load.ts', plan, {}, {}, begun.resolve);
        const [turn] = await Promise.all([begun.promise.then(() => idle.turn(seconds)), flooding]);
        // This call waits behind what is left of the flood, and is throttled while that holds too much
        // memory.
        for (let tries = 0; tries < DRAIN_TRIES; tries++)
          if (await call(hostile, 'ListAliases', {}).catch(() => sleep(1000))) break;
        return turn;
      },
    };
    return [{ operation: 'Encrypt', connections: 1, subjects: [idle, flooded] }];
  },
};
