/**
 * Arranges what a recorded answer says was given, such as "a symmetric key, disabled; an alias of it", and
 * knows the placeholders of its request and answer, such as `<key-arn>` and `<32 bytes>`.
 */
import assert from 'node:assert/strict';
import { generateKeyPairSync, randomBytes } from 'node:crypto';
import { keySpecs } from '../../src/base/aws/key-specs.ts';
import type { KeySpec } from '../../src/base/aws/shapes/kms.ts';
import { rootArn } from '../../src/base/ids.ts';
import { ACCOUNT, REGION, type TestKms } from '../support/kms.ts';
import { oaep } from '../support/wrapping.ts';
import { FOREVER, importing, NEW } from './importing.ts';

const OTHER_REGION = 'eu-west-3';

interface GivenKey {
  readonly id: string;
  readonly arn: string;
  readonly materials: Buffer[];
}

/** Sizes in bytes of material that is imported. */
const materialSizes: Readonly<Record<string, number>> = { SYMMETRIC_DEFAULT: 32, HMAC_256: 32 };

const KEY =
  /^an? (external )?(multi-Region )?(symmetric|[A-Z][A-Z0-9_]+)( [A-Z]+_[A-Z]+)? key( there)?(?:, (.+))?$/;

/** Returns the operations and key specs that a situation needs. */
export function neededFor(given: string): readonly string[] {
  return given.split('; ').flatMap((clause) => {
    if (clause.startsWith('a grant')) return ['CreateGrant'];
    if (clause.startsWith('a replica')) return ['ReplicateKey'];
    if (clause.startsWith('a signature')) return ['Sign'];
    if (clause.startsWith('a user')) return ['users'];
    const answered = /^an answer of (\w+)/.exec(clause)?.[1];
    if (answered !== undefined) return [answered];
    const spec = KEY.exec(clause)?.[3];
    return spec === undefined || spec === 'symmetric' ? [] : [spec];
  });
}

/** Returns the usage of a key spec that has only one. */
const onlyUsage = (spec: string) => Object.keys(keySpecs[spec as KeySpec].algorithms)[0];

const HELLO = Buffer.from('hello');
const rsaKeys = new Map<string, ReturnType<TestKms['call']>>();

export class Situation {
  readonly #kms: TestKms;
  readonly #values = new Map<string, string>();
  readonly #keys: GivenKey[] = [];
  region: string = REGION;

  constructor(kms: TestKms) {
    this.#kms = kms;
    this.#put('region', REGION);
    this.#put('other-region', OTHER_REGION);
    this.#put('account', ACCOUNT);
    this.#put('caller-arn', rootArn(ACCOUNT));
    this.#put('random', randomBytes(8).toString('hex'));
  }

  #put(name: string, value: string | Uint8Array): void {
    this.#values.set(name, typeof value === 'string' ? value : Buffer.from(value).toString('base64'));
  }

  #call(operation: string, input: object) {
    return this.#kms.call(operation, input, { region: this.region });
  }

  async arrange(given: string): Promise<void> {
    if (given !== 'nothing') for (const clause of given.split('; ')) await this.#arrange(clause);
  }

  async #arrange(clause: string): Promise<void> {
    if (KEY.test(clause)) return this.#arrangeKey(clause);
    const key = this.#named(clause);
    const context = /with (\{.*\})/.exec(clause)?.[1];
    const EncryptionContext = context && JSON.parse(context);
    const algorithm = / by ([A-Z0-9_]+)$/.exec(clause)?.[1];
    if (clause.startsWith('a ciphertext')) {
      const input = {
        KeyId: key.id,
        Plaintext: HELLO,
        EncryptionContext,
        ...(algorithm !== undefined && { EncryptionAlgorithm: algorithm }),
      };
      const { CiphertextBlob } = await this.#call('Encrypt', input);
      const appended = clause.endsWith('with bytes appended') ? [Buffer.from('more')] : [];
      this.#put('ciphertext', Buffer.concat([CiphertextBlob, ...appended]));
    } else if (clause.startsWith('its public key used outside')) {
      const { PublicKey } = await this.#call('GetPublicKey', { KeyId: key.id });
      this.#put('ciphertext', oaep()(PublicKey, HELLO));
    } else if (clause === 'a public key of another party') {
      const { publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
      this.#put('peer-public-key', publicKey.export({ format: 'der', type: 'spki' }));
    } else if (clause.startsWith('a signature')) {
      const input = { KeyId: key.id, Message: Buffer.from('message'), SigningAlgorithm: algorithm };
      this.#put('signature', (await this.#call('Sign', input)).Signature);
    } else if (clause.startsWith('an answer of GenerateDataKeyPair')) {
      const operation = clause.split(' ')[3] ?? '';
      const input = { KeyId: key.id, KeyPairSpec: 'ECC_NIST_P256', EncryptionContext };
      this.#put('data-key', (await this.#call(operation, input)).PrivateKeyCiphertextBlob);
    } else if (clause.startsWith('an answer of GenerateDataKey')) {
      const input = { KeyId: key.id, KeySpec: 'AES_256', EncryptionContext };
      this.#put('data-key', (await this.#call('GenerateDataKey', input)).CiphertextBlob);
    } else if (clause.startsWith('an alias')) {
      const AliasName = `alias/${randomBytes(8).toString('hex')}`;
      await this.#call('CreateAlias', { AliasName, TargetKeyId: key.id });
      this.#put('alias-name', AliasName);
    } else if (clause.startsWith('a MAC')) {
      const input = {
        KeyId: key.id,
        Message: Buffer.from('message'),
        MacAlgorithm: algorithm,
      };
      this.#put('mac', (await this.#call('GenerateMac', input)).Mac);
    } else if (clause.startsWith('a grant')) {
      const Name = /named (\w+)/.exec(clause)?.[1];
      const Operations = ['Encrypt', 'Decrypt'];
      const grant = { KeyId: key.id, GranteePrincipal: rootArn(ACCOUNT), Operations, Name };
      const { GrantId } = await this.#call('CreateGrant', grant);
      this.#put('grant-id', GrantId);
      if (clause.endsWith('revoked')) await this.#call('RevokeGrant', { KeyId: key.id, GrantId });
    } else if (clause.startsWith('a replica of it in <other-region>')) {
      await this.#call('ReplicateKey', { KeyId: key.id, ReplicaRegion: OTHER_REGION });
      if (clause.endsWith('disabled'))
        await this.#kms.call('DisableKey', { KeyId: key.id }, { region: OTHER_REGION });
    } else if (clause === 'the request goes to <other-region>') this.region = OTHER_REGION;
    else await this.#arrangeMaterial(clause, key);
  }

  /** `it` is the last key that was made. */
  #named(clause: string): GivenKey {
    const number = /key (\d)/.exec(clause)?.[1];
    const key = number === undefined ? this.#keys.at(-1) : this.#keys[Number(number) - 1];
    return key ?? { id: '', arn: '', materials: [] };
  }

  async #arrangeKey(clause: string): Promise<void> {
    const [, external, multiRegion, name = '', usage, , rest] = KEY.exec(clause) ?? [];
    const KeySpec = name === 'symmetric' ? 'SYMMETRIC_DEFAULT' : name;
    const { KeyMetadata } = await this.#made(clause, {
      KeySpec,
      ...(name !== 'symmetric' && { KeyUsage: usage?.trim() ?? onlyUsage(KeySpec) }),
      ...(external !== undefined && { Origin: 'EXTERNAL' }),
      MultiRegion: multiRegion !== undefined,
    });
    const key = { id: KeyMetadata.KeyId, arn: KeyMetadata.Arn, materials: [] };
    this.#keys.push(key);
    const prefix = this.#keys.length === 1 ? 'key' : `key-${this.#keys.length}`;
    this.#put(`${prefix}-id`, key.id);
    this.#put(`${prefix}-arn`, key.arn);
    if (rest !== undefined) await this.#change(key, rest, KeySpec);
  }

  /** An RSA key that nothing changes is made once: that takes its time. */
  async #made(clause: string, input: object) {
    if (!/^an RSA_[0-9]+ [A-Z_]+ key$/.test(clause)) return this.#call('CreateKey', input);
    const made = rsaKeys.get(clause) ?? this.#call('CreateKey', input);
    rsaKeys.set(clause, made);
    return made;
  }

  async #change(key: GivenKey, how: string, spec: string): Promise<void> {
    const KeyId = key.id;
    const days = /^rotated every (\d+) days$/.exec(how)?.[1];
    const policy = /^with its policy put as (.*)$/.exec(how)?.[1];
    if (how === 'disabled') await this.#call('DisableKey', { KeyId });
    else if (how === 'pending deletion') await this.#call('ScheduleKeyDeletion', { KeyId });
    else if (how === 'deletion cancelled') {
      await this.#call('ScheduleKeyDeletion', { KeyId });
      await this.#call('CancelKeyDeletion', { KeyId });
    } else if (days !== undefined)
      await this.#call('EnableKeyRotation', { KeyId, RotationPeriodInDays: Number(days) });
    else if (how.startsWith('rotated on demand')) {
      const times = how === 'rotated on demand' ? 1 : 25;
      for (let i = 0; i < times; i++) await this.#call('RotateKeyOnDemand', { KeyId });
    } else if (how.startsWith('tagged ')) {
      for (const tags of how.slice('tagged '.length).split(', then ')) {
        const Tags = tags.split(' ').map((tag) => {
          const [TagKey, TagValue] = tag.split('=');
          return { TagKey, TagValue };
        });
        await this.#call('TagResource', { KeyId, Tags });
      }
    } else if (policy !== undefined) await this.#call('PutKeyPolicy', { KeyId, Policy: this.filled(policy) });
    else if (how === 'with imported material')
      await this.#import(key, spec, randomBytes(materialSizes[spec] ?? 0));
    else throw new Error(`no way to arrange a key that is ${how}`);
  }

  async #arrangeMaterial(clause: string, key: GivenKey): Promise<void> {
    const { request } = importing(() => this.#kms);
    const again = clause === 'the same token and material again';
    if (clause === 'its material deleted') await this.#call('DeleteImportedKeyMaterial', { KeyId: key.id });
    else if (clause === 'new material imported')
      await this.#import(key, 'SYMMETRIC_DEFAULT', randomBytes(32), NEW);
    else if (clause === 'rotated to it') await this.#call('RotateKeyOnDemand', { KeyId: key.id });
    else if (clause === 'new material wrapped for it' || again) {
      // A token is spent here by the import that succeeds, so the same material comes with another one.
      const material = again ? (key.materials.at(-1) ?? Buffer.alloc(0)) : randomBytes(32);
      const { ImportToken, EncryptedKeyMaterial } = await request(key.id, material);
      this.#put('import-token', ImportToken);
      this.#put('wrapped-material', EncryptedKeyMaterial);
    } else throw new Error(`no way to arrange ${clause}`);
  }

  async #import(key: GivenKey, spec: string, material: Buffer, more: object = {}): Promise<void> {
    assert.equal(material.length, materialSizes[spec]);
    const { importInto } = importing(() => this.#kms);
    const { KeyMaterialId } = await importInto(key.id, material, { ...FOREVER, ...more });
    key.materials.push(material);
    this.#put(
      key.materials.length === 1 ? 'material-id' : `material-${key.materials.length}-id`,
      KeyMaterialId,
    );
  }

  /** A text of a request, without placeholders. */
  filled(text: string): string {
    const size = /^<(\d+) (bytes|letters)>$/.exec(text);
    if (size !== null) {
      const length = Number(size[1]);
      return size[2] === 'letters' ? 'x'.repeat(length) : Buffer.alloc(length, 7).toString('base64');
    }
    return text.replaceAll(/<([a-z0-9-]+)>/g, (_, name: string) => {
      const value = this.#values.get(name);
      assert.ok(value !== undefined, `nothing stands for <${name}>`);
      return value;
    });
  }

  fill(value: unknown): unknown {
    if (typeof value === 'string') return this.filled(value);
    if (Array.isArray(value)) return value.map((each) => this.fill(each));
    if (typeof value !== 'object' || value === null) return value;
    return Object.fromEntries(Object.entries(value).map(([name, each]) => [name, this.fill(each)]));
  }

  /** Fails unless the answer has what was recorded; it may have more. */
  check(recorded: unknown, found: unknown, where: string): void {
    if (recorded === '<absent>') assert.equal(found, undefined, where);
    else if (recorded === '<date>') assert.equal(typeof found, 'number', where);
    else if (typeof recorded === 'string') this.#checkText(recorded, found, where);
    else if (Array.isArray(recorded)) {
      assert.ok(Array.isArray(found), where);
      assert.equal(found.length, recorded.length, where);
      recorded.forEach((each, i) => {
        this.check(each, found[i], `${where}[${i}]`);
      });
    } else if (typeof recorded === 'object' && recorded !== null) {
      for (const [name, each] of Object.entries(recorded))
        this.check(each, (found as Record<string, unknown>)[name], `${where}.${name}`);
    } else assert.deepEqual(found, recorded, where);
  }

  #checkText(recorded: string, found: unknown, where: string): void {
    const bytes = /^<(\d+) bytes>$/.exec(recorded)?.[1];
    if (bytes !== undefined) {
      assert.equal(Buffer.from(String(found), 'base64').length, Number(bytes), where);
      return;
    }
    const patterns: Readonly<Record<string, string>> = {
      '<any>': '[^]*',
      '<64 hex digits>': '[0-9a-f]{64}',
      '<a material id>': '[0-9a-f]{64}',
    };
    const parts = recorded.split(/(<any>|<64 hex digits>|<a material id>)/);
    const source = parts.map((part) => patterns[part] ?? RegExp.escape(this.filled(part))).join('');
    if (!new RegExp(`^${source}$`).test(String(found)))
      assert.equal(
        found,
        this.filled(recorded.replaceAll(/<(any|64 hex digits|a material id)>/g, '...')),
        where,
      );
  }
}
