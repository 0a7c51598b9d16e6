/** The errors of the tagging API. */
import { ServiceError } from '@lockholm/base/errors';

/** Creates the InvalidParameterException that this API uses for invalid input. */
export const invalidParameter = (message: string): ServiceError =>
  new ServiceError('InvalidParameterException', message);
/** Creates the error for a page token that is malformed or belongs to another listing. */
export const invalidToken = (): ServiceError => invalidParameter('The PaginationToken is invalid.');
