/**
 * Disks for the machines of machines.ts: an ext4 file system on a loop device, which outlives any machine.
 */
import { execFileSync } from 'node:child_process';
import { closeSync, fstatSync, openSync, truncateSync, writeFileSync } from 'node:fs';

export class Disk implements Disposable {
  readonly #image: string;
  /** The kernel frees a loop device when its last user closes it, so even a killed test leaks none. */
  readonly #devices: number[] = [];

  /** Creates an empty file system in the new file `image`. */
  constructor(image: string, mebibytes: number) {
    this.#image = image;
    writeFileSync(image, '');
    truncateSync(image, mebibytes * 1024 ** 2);
    execFileSync('mkfs.ext4', ['-q', '-E', 'lazy_itable_init=1,lazy_journal_init=1', image]);
  }

  /**
   * Returns the number of a new block device for this disk, as a disk gets one each time that it is plugged
   * in.
   */
  plugIn(): { readonly major: number; readonly minor: number } {
    const device = execFileSync('losetup', ['--find', '--show', this.#image], { encoding: 'utf8' }).trim();
    const descriptor = openSync(device, 'r');
    this.#devices.push(descriptor);
    execFileSync('losetup', ['--detach', device]);
    // makedev(3) describes these bits.
    const { rdev } = fstatSync(descriptor);
    return { major: (rdev >> 8) & 0xfff, minor: (rdev & 0xff) | ((rdev >> 12) & 0xfff00) };
  }

  [Symbol.dispose](): void {
    for (const descriptor of this.#devices.splice(0)) closeSync(descriptor);
  }
}
