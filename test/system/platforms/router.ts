/**
 * A router between a network of test machines and a private network, like that of an office. It translates
 * addresses (NAT), forwards only the chosen ports, and delays and loses packets in both directions.
 *
 *     bridge -- tap uplink -- wirefilter -- tap wan [router] lan -- bridge private -- machines
 *
 * Like many real routers, it has no hairpin NAT: a private machine cannot reach itself at the public address.
 * The delay comes from `wirefilter`, because not every kernel has netem.
 */
import assert from 'node:assert/strict';
import type { Machine, Network } from '../../support/machines.ts';

/** These apply to each direction. */
export const DELAY_MS = 80;
export const LOSS_PERCENT = 1;

const PRIVATE_PREFIX = '10.98.0';
const GATEWAY = `${PRIVATE_PREFIX}.1`;
const ON_ROUTER = 'nsenter --net=/run/netns/router';

const RULES = `
  table ip router {
    chain ports { type nat hook prerouting priority dstnat; }
    chain outgoing { type nat hook postrouting priority srcnat; oifname wan masquerade; }
    chain faults {}
    chain forward {
      type filter hook forward priority filter; policy drop
      jump faults
      numgen random mod 100 < ${LOSS_PERCENT} counter drop
      iifname lan accept
      ct state established,related accept
      ct status dnat accept
    }
  }`;

export class Router {
  /** The public address. */
  address: string;
  readonly #name: string;
  readonly #network: Network;
  #machines = 0;

  /** The network's machines know the public address by this name. A network can have only one router. */
  constructor(network: Network, name: string) {
    this.#network = network;
    this.#name = name;
    this.address = network.register(name);
  }

  async start(): Promise<void> {
    await this.#network.run(`
      ip netns add router
      ip link add private up type bridge
      ip link add router master private up type veth peer name lan netns router
      ip tuntap add uplink mode tap
      ip link set uplink master bridge up
      ${ON_ROUTER} sh -ec '
        ip tuntap add wan mode tap
        ip address add ${this.address}/24 dev wan
        ip address add ${GATEWAY}/24 dev lan
        for link in lo wan lan; do ip link set $link up; done
        echo 1 > /proc/sys/net/ipv4/ip_forward'
      exec < /dev/null > /run/router.log 2>&1
      ${ON_ROUTER} vde_switch --daemon --hub --tap wan --sock /run/wan
      setsid -f sh -c 'sleep infinity | wirefilter -v /run/wan:tap://uplink -d ${DELAY_MS}'`);
    await this.#nft(RULES);
  }

  /** Boots a machine with a new private address, and from then on forwards these ports to it. */
  async startMachine(name: string, ports: string): Promise<Machine> {
    const address = `${PRIVATE_PREFIX}.${100 + this.#machines++}`;
    await this.#nft(`
      flush chain router ports
      add rule router ports iifname wan tcp dport ${ports} dnat to ${address}`);
    return this.#network.startMachine(name, { bridge: 'private', address, gateway: GATEWAY });
  }

  /** Gives the router another public address, to which its name then resolves. */
  async changeAddress(): Promise<void> {
    // The router would still forward the old address's packets, which neighbours send to it for a while.
    await this.#nft(`insert rule router forward ct original ip daddr ${this.address} drop`);
    this.address = this.#network.renumber(this.#name);
    await this.#network.run(`
      ip -netns router -4 address flush dev wan
      ip -netns router address add ${this.address}/24 dev wan`);
  }

  /** Silently drops the packets that match an expression of nftables, by default all. */
  async block(match = ''): Promise<void> {
    await this.#nft(`add rule router faults ${match} drop`);
  }

  async unblock(): Promise<void> {
    await this.#nft('flush chain router faults');
  }

  /** Returns the number of packets that were lost at random. */
  async countLost(): Promise<number> {
    const listed = await this.#nft('list chain router forward');
    return Number(/packets (\d+)/.exec(listed)?.[1] ?? assert.fail(listed));
  }

  #nft(commands: string): Promise<string> {
    return this.#network.run(`echo '${commands}' | ${ON_ROUTER} nft --file -`);
  }
}
