/** CloudTrail has this instead of address and user agent for actions of AWS itself. */
export const INTERNAL_ADDRESS = 'AWS Internal';

/**
 * Returns an event's address for a reader, who would take CloudTrail's words to mean that AWS was involved.
 */
export const addressInWords = (address: string): string =>
  address === INTERNAL_ADDRESS ? '(this server)' : address;
