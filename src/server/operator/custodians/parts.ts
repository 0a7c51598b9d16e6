import type { JsonObject } from '../../../base/text/json.ts';
import type { GateParts } from './gate.ts';

/** The parts of the server that the operations on the custodians' rules and approved settings use. */
export interface CustodianParts extends GateParts {
  /** Whether the data folder was created with `--dev`. */
  readonly isDev: boolean;
  /**
   * Returns the settings that need approval, as the operator gave them, by their names in the configuration
   * file.
   */
  givenSettings(): JsonObject;
  /**
   * Seals the serial number of the stored rules, and puts their settings in force. Call it after each change.
   */
  adoptRules(): Promise<void>;
}
