import type { Socket } from 'node:net';
import { Link, type LinkErrors, type LinkOptions, type Table } from '@lockholm/base/wire/link';
import { HsmError, type HsmErrorCode, hsmErrorCodes } from './errors.ts';

const errors: LinkErrors<HsmErrorCode> = {
  type: HsmError,
  codes: new Map(hsmErrorCodes.entries()),
  failed: 'the HSM failed',
};

/**
 * A request-and-reply connection to or from an HSM, its host, or its broker (the process that drives a
 * hardware HSM). Its calls reject with HsmError.
 */
export class HsmLink<Out extends Table> extends Link<Out, HsmErrorCode> {
  constructor(socket: Socket, table: Out, options: LinkOptions) {
    super(socket, table, errors, options);
  }
}
