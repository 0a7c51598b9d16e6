/**
 * Public-key encryption in the age format (https://c2sp.org/age). A *recipient* is a public key, and an
 * *identity* is a private key. The library is loaded on first use.
 */

import { fillRandom } from './random.ts';

/**
 * Loads the age library, and makes it read randomness from the kernel. The library has no parameter for its
 * random source, so this replaces the global `crypto.getRandomValues`, from which it takes file keys,
 * ephemeral keys and nonces.
 */
function library() {
  crypto.getRandomValues = getRandomValues;
  return import('age-encryption');
}

function getRandomValues<T extends ArrayBufferView>(array: T): T {
  fillRandom(new Uint8Array(array.buffer, array.byteOffset, array.byteLength));
  return array;
}

async function encrypterFor(recipient: string) {
  const encrypter = new (await library()).Encrypter();
  encrypter.addRecipient(recipient);
  return encrypter;
}

/** Returns the bytes as a binary age file. Rejects if the recipient is invalid. */
export const encryptBytesToRecipient = async (recipient: string, bytes: Uint8Array): Promise<Uint8Array> =>
  (await encrypterFor(recipient)).encrypt(bytes);

/** Returns the secret as an ASCII-armored age file. Rejects if the recipient is invalid. */
export async function encryptToRecipient(recipient: string, secret: string | Uint8Array): Promise<string> {
  const encrypted = await (await encrypterFor(recipient)).encrypt(secret);
  return (await library()).armor.encode(encrypted);
}

/** Returns the stream as a binary age file, with backpressure. Rejects if the recipient is invalid. */
export async function encryptStreamToRecipient(
  recipient: string,
  plaintext: ReadableStream<Uint8Array>,
): Promise<ReadableStream<Uint8Array>> {
  return (await encrypterFor(recipient)).encrypt(plaintext);
}

/**
 * Whether the text is a usable recipient (`age1...`). A trial encryption also detects points of low order.
 */
export async function isAgeRecipient(text: string): Promise<boolean> {
  await library();
  return encryptToRecipient(text, '').then(
    () => true,
    () => false,
  );
}

/** Returns a new private key, as age-keygen does. */
export const createIdentity = async (): Promise<string> => (await library()).generateIdentity();

/** Returns the public half of a private key. */
export const recipientOf = async (identity: string): Promise<string> =>
  (await library()).identityToRecipient(identity);

/** Returns the private keys in a file from age-keygen. */
export const identitiesIn = (identityFile: string): readonly string[] =>
  identityFile.split('\n').flatMap((line) => (line.startsWith('AGE-SECRET-KEY-') ? line.trim() : []));

/** Decrypts a binary age file. Returns undefined if it is damaged, or is for another key. */
export async function decryptBytes(identity: string, file: Uint8Array): Promise<Uint8Array | undefined> {
  const decrypter = new (await library()).Decrypter();
  try {
    decrypter.addIdentity(identity);
    return await decrypter.decrypt(file);
  } catch {
    return undefined;
  }
}

/** Decrypts armored text with a file from age-keygen. Returns undefined if the file has no key for it. */
export async function decryptWithIdentities(
  identityFile: string,
  armored: string,
): Promise<string | undefined> {
  const { Decrypter, armor } = await library();
  try {
    const decrypter = new Decrypter();
    for (const identity of identitiesIn(identityFile)) decrypter.addIdentity(identity);
    return await decrypter.decrypt(armor.decode(armored), 'text');
  } catch {
    return undefined;
  }
}
