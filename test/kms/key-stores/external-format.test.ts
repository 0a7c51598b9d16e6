import assert from 'node:assert/strict';
import { createDecipheriv, createSecretKey } from 'node:crypto';
import { test } from 'node:test';
import { canonicalContext } from '../../../src/base/aws/encryption-context.ts';
import { openMessage } from '../../../src/keys/engine/algorithms/symmetric/message.ts';
import { HEADER_SIZE, NAME_SIZE, parseHeader } from '../../../src/keys/engine/protocol/ciphertext.ts';
import { isPublicAddress } from '../../../src/kms/key-stores/external/addresses.ts';
import {
  associatedData,
  encodeCiphertext,
  parseCiphertext,
} from '../../../src/kms/key-stores/external/ciphertext.ts';
import { gcmAad } from '../../support/xks-proxy.ts';
import file from '../../vectors/ciphertext-external.json' with { type: 'json' };

const hex = (text: string) => Buffer.from(text, 'hex');

test('the vectors of scheme 3 parse, decrypt and encode again', () => {
  assert.equal(file.vectors.length, 2);
  for (const vector of file.vectors) {
    const blob = hex(vector.ciphertext);
    const name = blob.subarray(0, NAME_SIZE);
    const header = blob.subarray(0, HEADER_SIZE);
    const context = canonicalContext(vector.context as Record<string, string>);
    const outer = parseCiphertext(name, blob) ?? assert.fail(vector.description);
    assert.equal(parseHeader(blob)?.scheme, 3);
    assert.deepEqual(
      [outer.metadata, outer.iv, associatedData(header, context)],
      [vector.metadata, vector.iv, vector.aad].map(hex),
    );
    const decipher = createDecipheriv('aes-256-gcm', hex(vector.externalKey), outer.iv);
    decipher.setAAD(gcmAad(hex(vector.aad), outer.metadata)).setAuthTag(outer.tag);
    const inner = Buffer.concat([
      Buffer.of(1),
      header.subarray(1),
      decipher.update(outer.ciphertext),
      decipher.final(),
    ]);
    assert.deepEqual(
      openMessage(createSecretKey(hex(vector.material)), inner, context),
      hex(vector.plaintext),
    );
    assert.deepEqual(encodeCiphertext(header, outer), blob);
    for (let length = 0; length < blob.length - hex(vector.plaintext).length + 1; length++)
      assert.equal(parseCiphertext(name, blob.subarray(0, length)), undefined);
  }
});

test('only addresses of the public internet count as public, in any notation', () => {
  const others = `0.0.0.0 10.1.2.3 100.64.0.1 127.0.0.1 169.254.169.254 172.31.255.255 192.168.1.1 198.18.0.1 224.0.0.1
    255.255.255.255 :: ::1 ::ffff:127.0.0.1 ::ffff:a00:1 ::10.0.0.1 64:ff9b::a00:1 2002:a00:1:: 2001::1 fc00::1
    fd00:ec2::254 fe80::1 fe80::1%eth0 ff02::1 localhost 2130706433`;
  assert.deepEqual(others.split(/\s+/).filter(isPublicAddress), []);
  for (const address of ['1.1.1.1', '172.32.0.1', '100.128.0.1', '2606:4700::1111'])
    assert.ok(isPublicAddress(address), address);
});
