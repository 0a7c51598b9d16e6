/** The source address and user agent that CloudTrail records for actions of AWS itself. */
export const INTERNAL_ADDRESS = 'AWS Internal';

/**
 * Returns an event's source address for display. "AWS Internal" is replaced, because a reader would take it
 * to mean that AWS was involved.
 */
export const addressText = (address: string): string =>
  address === INTERNAL_ADDRESS ? '(this server)' : address;
