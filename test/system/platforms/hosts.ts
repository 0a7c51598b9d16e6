/** A machine of any kind, which is set up and replaced by the commands of docs/deployment/hosts.md. */
import assert from 'node:assert/strict';
import { machineKinds } from '../../../src/platform/machines/kinds.ts';
import type { KindName } from '../../../src/platform/machines/names.ts';
import type { Disk } from '../../support/disks.ts';
import { shellBlocks } from '../../support/documents.ts';
import type { Machine, Network, RunOptions } from '../../support/machines.ts';

const TENANT = 'tina';

/** Returns the guide's block that begins with this comment. */
export const guideBlock = (comment: string): string =>
  shellBlocks('docs/deployment/hosts.md').find((block) => block.startsWith(`# ${comment}\n`)) ??
  assert.fail(`The guide has no block "${comment}".`);

/**
 * Starts a user's service manager, and returns the options that run a script as if that user had logged in.
 * The machines have no polkit, so only root may enable lingering.
 */
export async function logIn(machine: Machine, user: string): Promise<RunOptions> {
  const uid = (await machine.run(`loginctl enable-linger ${user}; id -u ${user}`)).trim();
  const session = { user, env: { XDG_RUNTIME_DIR: `/run/user/${uid}` } };
  await machine.waitFor('systemctl --user show-environment', session);
  return session;
}

/** Runs a script that starts a host by hand, as the unit `host`, and waits until that serves. */
export async function startHost(machine: Machine, script: string): Promise<string> {
  await machine.run('cat > start-host', { input: script.replace(/^lockholm /m, 'exec $&') });
  return machine.run(`
    systemctl stop host 2> /dev/null || true
    systemd-run --quiet --collect --unit=host --uid=root --same-dir bash -c '. ./start-host > host.log 2>&1'
    until grep -qs ' keeps .* at ' host.log; do
      systemctl is-active --quiet host || { cat host.log; exit 1; }
      sleep 0.2
    done
    mv host.log started.log
    cat started.log`);
}

export class Host {
  machine!: Machine;
  readonly kind: KindName;
  readonly #network: Network;
  readonly #name: string;
  readonly #safe: Disk;
  #session: RunOptions = {};

  constructor(network: Network, kind: KindName, name: string) {
    this.kind = kind;
    this.#network = network;
    this.#name = name;
    this.#safe = network.createDisk(64);
  }

  get isOfTenant(): boolean {
    return machineKinds[this.kind].owner === 'tenant';
  }

  /** Boots a machine that has only the package, and its owner's recovery disk or user. */
  async start(): Promise<void> {
    this.machine = await this.#network.startMachine(this.#name);
    await this.machine.install();
    if (!this.isOfTenant) return this.machine.mount(this.#safe, '/media/safe');
    await this.machine.run(`useradd --create-home ${TENANT}`);
    this.#session = await logIn(this.machine, TENANT);
  }

  /** Runs a script as the machine's owner, which for a tenant is not root. */
  run(script: string, input?: string): Promise<string> {
    return this.machine.run(script, { ...this.#session, ...(input !== undefined && { input }) });
  }

  /** Repeats a script as the machine's owner, until it succeeds. */
  waitFor(script: string): Promise<string> {
    return this.machine.waitFor(script, this.#session);
  }

  /** Returns a block of the guide, for this machine. */
  block(comment: string): string {
    return guideBlock(comment)
      .replaceAll('KIND', this.kind)
      .replace('machine.example', `${this.#name}.example`);
  }

  /** Runs `init --as`, and returns the code for each server. */
  async setUp(servers: readonly Machine[]): Promise<readonly string[]> {
    const block = this.block(this.isOfTenant ? "On the tenant's machine" : 'On the machine');
    return codesIn(await this.run(block.replace('10.0.0.5', servers.map(({ address }) => address).join())));
  }

  /** Runs `init --restore`, and returns the code for each server. */
  async restore(): Promise<readonly string[]> {
    return codesIn(await this.run(this.block(`On the ${this.isOfTenant ? "tenant's " : ''}new machine`)));
  }
}

const codesIn = (output: string): readonly string[] => output.match(/\b[a-z]+-host@[\w.:-]+\/\w+/g) ?? [];
