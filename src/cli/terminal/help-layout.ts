/** Defines the headings, order and list format of the command-line help. */
import { Help, type HelpConfiguration } from 'commander';
import { INIT_HEADINGS } from './init-help-groups.ts';

/** The last heading, for commands and options that a company with a single operator does not need. */
export const FOR_PROVIDERS = 'Service providers and multi-party approval:';

/**
 * Returns a heading's position in the help. Headings that are not listed here come first, in the order in
 * which they were added.
 */
const rankOf = (heading: string): number => [...INIT_HEADINGS, FOR_PROVIDERS].indexOf(heading);

/** The help configuration. Commands inherit it, so it MUST be set on the program before they are added. */
export const helpLayout: HelpConfiguration = {
  // `help` works everywhere, and need not be listed.
  visibleCommands: (command) => new Help().visibleCommands(command).filter((each) => each.name() !== 'help'),
  subcommandTerm: (command) =>
    command.parent?.parent ? new Help().subcommandTerm(command).replace(' [options]', '') : command.name(),
  groupItems: (all, visible, headingOf) => {
    const groups = [...new Help().groupItems(all, visible, headingOf)];
    return new Map(groups.sort(([a], [b]) => rankOf(a) - rankOf(b)));
  },
};

/** The first screen of the help: the top-level commands under each heading, with their summaries. */
export const HEADINGS = {
  'Getting started:': {
    init: 'Set up or restore a production server or host',
    serve: 'Start the server or host service',
    login: 'Sign in and create AWS CLI profiles',
    logout: 'Sign out on this machine',
    console: 'Open the web console',
    migrate: 'Copy objects and adopt ciphertexts from AWS or MinIO',
  },
  'Keys, volumes and policies:': {
    key: 'Manage KMS keys, and re-encrypt buckets',
    volume: 'Connect to EBS volumes',
    policy: 'Explain and test key, bucket and IAM policies',
  },
  'Audit:': {
    custody: 'Report who can read your data, and how',
    audit: 'Read and verify the audit log',
  },
  'Operations:': {
    status: 'Show the server’s status and problems',
    doctor: 'Check that this machine is ready for production',
    backup: 'Create, verify and restore backups',
    recover: 'Bring a server out of recovery mode',
    seal: 'Unseal the server and manage unseal methods',
    account: 'Manage accounts and their access keys',
    machine: 'Manage key hosts, HSM hosts and volume hosts',
    admin: 'Configure, upgrade and maintain the server',
  },
  'HSMs and external key stores:': {
    'key-store': 'Manage custom key stores (CloudHSM or external)',
    hsm: 'Manage CloudHSM clusters, their users and keys',
    xks: 'Act as an external key store (XKS) for AWS KMS',
  },
  [FOR_PROVIDERS]: {
    custodians: 'Require multi-party approval for operator actions',
    orders: 'Record and respond to legal orders',
  },
};
