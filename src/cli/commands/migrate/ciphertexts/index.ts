import type { Command } from 'commander';
import { addCiphertextOptions } from './options.ts';

export function registerCiphertexts(migrate: Command): void {
  addCiphertextOptions(
    migrate
      .command('ciphertexts')
      .summary('Make ciphertexts of the source’s KMS decrypt here')
      .description(
        'Adopt the KMS ciphertexts in SOPS files, AWS Encryption SDK messages and instruction files of the S3 Encryption Client, so that the unchanged files open here after the source is gone. Map each source key to a key here with --map-key. Whoever may decrypt with that key can then read those files, and an adoption cannot be changed. It exits with 3 if a ciphertext does not decrypt here.',
      )
      .argument('[files...]', 'the files, and folders to search'),
  ).action(async (files, options) => (await import('./run.ts')).adoptCiphertexts(files, options));
}
