import assert from 'node:assert/strict';
import { test } from 'node:test';
import { KEY_STAYS } from '../../../src/keys/hsm/protocol/error-details.ts';
import { HsmError, type HsmErrorCode, unconfirmed } from '../../../src/keys/hsm/protocol/errors.ts';
import { needsApprovalMessage } from '../../../src/keys/hsm/protocol/quorum.ts';
import { lostFilesPhrases, tamperPhrases } from '../../../src/keys/hsm/protocol/tampering.ts';
import { readVectors } from '../../support/vectors.ts';

interface Vectors {
  readonly errors: readonly {
    readonly code: HsmErrorCode;
    readonly message: string;
    readonly detail?: object;
  }[];
  readonly tamperPhrases: object;
  readonly lostFilesPhrases: object;
}

const vectors = readVectors<Vectors>('hsm-texts');

test('the errors of an HSM get their details', () => {
  assert.equal(vectors.errors.length, 8);
  for (const { code, message, detail } of vectors.errors)
    assert.deepEqual(new HsmError(code, message).detail, detail, message);
});

test('an HSM sends the texts that clients and servers recognize', () => {
  const sent = [
    unconfirmed(['hsm-a', 'hsm-b']).message,
    unconfirmed(['hsm-a'], KEY_STAYS).message,
    needsApprovalMessage('0123456789ab', 2),
  ];
  for (const message of sent)
    assert.ok(
      vectors.errors.some((each) => each.message === message),
      message,
    );
  assert.deepEqual(tamperPhrases, vectors.tamperPhrases);
  assert.deepEqual(lostFilesPhrases, vectors.lostFilesPhrases);
});
