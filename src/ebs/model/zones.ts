/**
 * Each Region has six Availability Zones. They are only names, and do not affect where a volume is stored.
 */

const LETTERS = 'abcdef';

export const zonesOf = (region: string): readonly string[] => [...LETTERS].map((letter) => region + letter);

/** Returns `apse2-az1` for `ap-southeast-2a`. */
export function zoneIdOf(zone: string): string {
  const region = zone.slice(0, -1).replace(/north|south|east|west|central|gov/g, (word) => word.charAt(0));
  return `${region.replaceAll('-', '')}-az${LETTERS.indexOf(zone.slice(-1)) + 1}`;
}
