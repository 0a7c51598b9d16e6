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

/** The first screen of the help. */
export const HEADINGS = {
  'Getting started:': ['init', 'serve', 'login', 'logout', 'console', 'migrate'],
  'Keys, volumes and policies:': ['key', 'volume', 'policy'],
  'Audit:': ['custody', 'audit'],
  'Operations:': ['status', 'doctor', 'backup', 'recover', 'seal', 'account', 'machine', 'admin'],
  'HSMs and external key stores:': ['key-store', 'hsm', 'xks'],
  [FOR_PROVIDERS]: ['custodians', 'orders'],
};
