/**
 * An application that encrypts messages of the given sizes through a module, each with one C_Encrypt, and
 * prints the length of each ciphertext or the error. It is a process of its own, because calls of a module
 * block.
 */
import { CKA, CKF, CKM, CKU_USER } from '../../../src/keys/pkcs11/constants.ts';
import { Pkcs11Error } from '../../../src/keys/pkcs11/errors.ts';
import { loadModule, wordAt, words } from '../../../src/keys/pkcs11/module.ts';

const [path = '', pin = '', ...sizes] = process.argv.slice(2);
const module = loadModule(path);
const opened = words(0);
const key = words(0);
module.C_OpenSession(0n, BigInt(CKF.SERIAL_SESSION), null, null, opened);
const session = wordAt(opened);
module.C_Login(session, BigInt(CKU_USER), Buffer.from(pin), BigInt(pin.length));
const template = words(CKA.VALUE_LEN, words(32), 8, CKA.ENCRYPT, Buffer.of(1), 1);
module.C_GenerateKey(session, words(CKM.AES_KEY_GEN, null, 0), template, 2n, key);
for (const size of sizes.map(Number)) {
  const length = words(size);
  try {
    module.C_EncryptInit(session, words(CKM.AES_ECB, null, 0), wordAt(key));
    module.C_Encrypt(session, Buffer.alloc(size), BigInt(size), Buffer.alloc(size), length);
    process.stdout.write(`${wordAt(length)}\n`);
  } catch (error) {
    if (!(error instanceof Pkcs11Error)) throw error;
    process.stdout.write(`${error.result}\n`);
  }
}
module.C_Finalize(null);
