/** The parts of a printed custody report that depend on how the command has connected to the server. */

import type { TheftReport } from '../../evaluate/results.ts';

export interface Client {
  readonly isTenant: boolean;
  /** Adds the options with which a suggested command reaches the same server. */
  completeCommand(command: string): string;
  /** Returns the lines of the checklist after a theft, whose commands depend on the user's credentials. */
  formatTheft(theft: TheftReport, width: number): readonly string[];
}
