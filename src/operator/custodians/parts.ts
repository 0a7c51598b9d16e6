import type { JsonObject } from '@lockholm/base/text/json';
import type { GateParts } from './gate.ts';

/**
 * The parts of the server that the operations on the rules of multi-party approval, and on the approved
 * settings, use.
 */
export interface CustodianParts extends GateParts {
  /** Whether the data folder was created with `--dev`. */
  readonly isDev: boolean;
  /**
   * Returns the settings that need approval, as the operator gave them, by their names in the configuration
   * file.
   */
  givenSettings(): JsonObject;
  /**
   * Stores the serial number of the current rules with the engines' encrypted keys, so that a rollback of the
   * rules is detected, and applies the approved settings. Call it after each change.
   */
  adoptRules(): Promise<void>;
}
