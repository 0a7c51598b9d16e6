import { services } from '@lockholm/service-registry';

/** The types of resource that their services declare as encrypted under KMS keys. */
export const encryptedTypes = services
  .flatMap(({ resources }) => resources)
  .filter(({ encryptedUnder }) => encryptedUnder !== 'none');
