/** Recognizes the schemas of development versions, which no release reads. Both drivers use these numbers. */
import { developmentDataMessage } from '@lockholm/base/development-data';
import { StoreError } from './store-errors.ts';

/** The schema of the first release, which the first migration file creates. */
export const OLDEST_SCHEMA = 16;

/** Whether a development version wrote this schema. The number 0 means a new database. */
export const isDevelopmentSchema = (schema: number): boolean => schema > 0 && schema < OLDEST_SCHEMA;

/** Returns StoreError `development`. `what` names the data, such as "the data folder /srv/lockholm". */
export const developmentSchemaError = (what: string): StoreError =>
  new StoreError('development', developmentDataMessage(what));
