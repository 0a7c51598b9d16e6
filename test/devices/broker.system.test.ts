/** The broker as an HSM sees it. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { toBroker } from '../../src/hsm/protocol/broker-messages.ts';
import { Link } from '../../src/hsm/protocol/link.ts';
import { BrokerProcess } from '../../src/hsm-host/broker/process.ts';
import { waitFor } from '../support/cloudhsm.ts';
import { processesOf } from '../support/processes.ts';
import { requirePrograms } from '../support/programs.ts';
import { createToken, tokenPrograms } from '../support/tokens.ts';
import { spyOn } from './fixture.ts';

await requirePrograms(...tokenPrograms);

const token = createToken('softhsm');
const spy = spyOn(token);
const broker = new BrokerProcess('test', () => undefined);
after(() => {
  broker.kill();
  token[Symbol.dispose]();
});

test('each connection needs the PIN, a refused one is not tried again, and the broker ends with the last', async () => {
  const connect = async () =>
    new Link(await broker.connect(spy.entry), toBroker, { pauseWhenBlocked: false });
  const [right, wrong] = [await connect(), await connect()];
  await right.call('login', { pin: token.pin, isEntered: true });
  await right.call('generateKey', { label: 'key' });
  const request = { label: 'key', plaintext: Buffer.from('text'), aad: Buffer.from('aad') };
  await assert.rejects(wrong.call('encrypt', request), { code: 'not-allowed' });
  for (let tries = 0; tries < 3; tries += 1) {
    await assert.rejects(wrong.call('login', { pin: 'wrong-pin', isEntered: false }), {
      code: 'wrong-credential',
    });
    await assert.rejects(wrong.call('encrypt', request), { code: 'wrong-credential' });
    await right.call('encrypt', request);
  }
  assert.equal(spy.wrongPins(), 1);
  for (const link of [right, wrong]) link.close();
  await waitFor('the end of the broker', async () => processesOf(process.pid, 'broker/main').length === 0);
});
