/** The errors of operator commands for an unknown account or access key. */

import { ServiceError } from '@lockholm/base/errors';

const notFound = (message: string): ServiceError => new ServiceError('NotFoundException', message);

/** Returns a NotFoundException that points to the command that lists accounts. */
export const noSuchAccount = (id: string): ServiceError =>
  notFound(`There is no account ${id}. To see all: lockholm account list`);

/** Returns a NotFoundException that points to the command that lists access keys. */
export const noSuchAccessKey = (id: string): ServiceError =>
  notFound(`There is no access key ${id}. To see all: lockholm account access-key list`);
