/**
 * The jurisdictions that a person or company can be subject to: the countries and territories of ISO 3166-1,
 * the EU and the EEA. `Intl` supplies only their names, because it lacks the EEA and accepts regions that are
 * not jurisdictions, such as the United Nations.
 */

import { didYouMean } from '@lockholm/base/text/did-you-mean';

declare const brand: unique symbol;
/** A two-letter code of ISO 3166-1, `EU` or `EEA`. */
export type Jurisdiction = string & { readonly [brand]: 'Jurisdiction' };

const codes = (text: string) => text.split(/\s+/) as Jurisdiction[];

export const allJurisdictions: readonly Jurisdiction[] = codes(`EU EEA
  AD AE AF AG AI AL AM AO AQ AR AS AT AU AW AX AZ BA BB BD BE BF BG BH BI BJ BL BM BN BO BQ BR BS BT BV BW BY BZ
  CA CC CD CF CG CH CI CK CL CM CN CO CR CU CV CW CX CY CZ DE DJ DK DM DO DZ EC EE EG EH ER ES ET FI FJ FK FM FO FR
  GA GB GD GE GF GG GH GI GL GM GN GP GQ GR GS GT GU GW GY HK HM HN HR HT HU ID IE IL IM IN IO IQ IR IS IT JE JM JO JP
  KE KG KH KI KM KN KP KR KW KY KZ LA LB LC LI LK LR LS LT LU LV LY MA MC MD ME MF MG MH MK ML MM MN MO MP MQ MR MS MT
  MU MV MW MX MY MZ NA NC NE NF NG NI NL NO NP NR NU NZ OM PA PE PF PG PH PK PL PM PN PR PS PT PW PY QA RE RO RS RU RW
  SA SB SC SD SE SG SH SI SJ SK SL SM SN SO SR SS ST SV SX SY SZ TC TD TF TG TH TJ TK TL TM TN TO TR TT TV TW TZ
  UA UG UM US UY UZ VA VC VE VG VI VN VU WF WS YE YT ZA ZM ZW`);

/**
 * The direct parts of each jurisdiction. A territory counts as a part if an order from the parent
 * jurisdiction might apply there.
 */
const parts: Readonly<Record<string, string>> = {
  EEA: 'EU IS LI NO',
  EU: 'AT BE BG CY CZ DE DK EE ES FI FR GR HR HU IE IT LT LU LV MT NL PL PT RO SE SI SK',
  AU: 'CC CX HM NF',
  CN: 'HK MO',
  DK: 'FO GL',
  FI: 'AX',
  FR: 'BL GF GP MF MQ NC PF PM RE TF WF YT',
  GB: 'AI BM FK GG GI GS IM IO JE KY MS PN SH TC VG',
  NL: 'AW BQ CW SX',
  NO: 'BV SJ',
  NZ: 'CK NU TK',
  US: 'AS GU MP PR UM VI',
};

/** The adjective for each jurisdiction, followed by its alternative names. */
const words: Readonly<Record<string, readonly string[]>> = {
  AT: ['Austrian'],
  AU: ['Australian'],
  BE: ['Belgian'],
  BR: ['Brazilian'],
  CA: ['Canadian'],
  CH: ['Swiss'],
  CN: ['Chinese', 'PRC'],
  CZ: ['Czech', 'Czech Republic'],
  DE: ['German'],
  DK: ['Danish'],
  EEA: ['EEA'],
  ES: ['Spanish'],
  EU: ['EU', 'European'],
  FI: ['Finnish'],
  FR: ['French'],
  GB: ['UK', 'British', 'Britain', 'Great Britain'],
  HK: ['Hong Kong'],
  IE: ['Irish'],
  IL: ['Israeli'],
  IN: ['Indian'],
  IS: ['Icelandic'],
  IT: ['Italian'],
  JP: ['Japanese'],
  KR: ['South Korean'],
  NL: ['Dutch', 'Holland'],
  NO: ['Norwegian'],
  PL: ['Polish'],
  PT: ['Portuguese'],
  RU: ['Russian'],
  SE: ['Swedish'],
  TR: ['Turkish', 'Turkey'],
  UA: ['Ukrainian'],
  US: ['US', 'USA', 'American', 'United States of America'],
};

let regions: Intl.DisplayNames | undefined;

/** Returns the English name, such as `Germany`. */
export function jurisdictionName(jurisdiction: Jurisdiction): string {
  regions ??= new Intl.DisplayNames('en', { type: 'region' });
  return jurisdiction === 'EEA' ? 'European Economic Area' : (regions.of(jurisdiction) ?? jurisdiction);
}

/** Returns an adjective such as `German` or `US`, or undefined if `words` has none for the jurisdiction. */
export const jurisdictionAdjective = (jurisdiction: Jurisdiction): string | undefined =>
  words[jurisdiction]?.[0];

const namesOf = (jurisdiction: Jurisdiction): readonly string[] => [
  jurisdictionName(jurisdiction),
  ...(words[jurisdiction] ?? []),
];

/** Normalizes a name for lookup, by removing case, accents, punctuation and a leading article. */
const normalize = (name: string): string =>
  name
    .normalize('NFD')
    .toLowerCase()
    .replace(/^\s*the /, '')
    .replaceAll('&', 'and')
    .replaceAll(/[\p{M}\p{P}\s]/gu, '');

const byCode: ReadonlyMap<string, Jurisdiction> = new Map(
  allJurisdictions.map((jurisdiction) => [jurisdiction, jurisdiction]),
);
let byName: ReadonlyMap<string, Jurisdiction> | undefined;

/** No name is longer. Unicode normalization takes quadratic time on a long run of accents. */
const MAX_NAME_LENGTH = 64;

/**
 * Parses a jurisdiction's code, English name or common alias, ignoring case. Returns undefined for other
 * text.
 */
export function parseJurisdiction(text: string): Jurisdiction | undefined {
  if (text.length > MAX_NAME_LENGTH) return undefined;
  // Remove only dots, so that `n/a` is not parsed as Namibia's code.
  const jurisdiction = byCode.get(text.trim().replaceAll('.', '').toUpperCase());
  if (jurisdiction !== undefined) return jurisdiction;
  byName ??= new Map(
    allJurisdictions.flatMap((jurisdiction) =>
      namesOf(jurisdiction).map((name) => [normalize(name), jurisdiction]),
    ),
  );
  return byName.get(normalize(text));
}

/** Returns the reason why `parseJurisdiction` refuses a text, with a suggestion if a name is similar. */
export function unknownJurisdiction(text: string): string {
  // Suggest nothing for short texts, because any of them is within two edits of some name.
  const hint = text.length < 4 ? '' : didYouMean(text, allJurisdictions.flatMap(namesOf));
  return `${JSON.stringify(text)} is not a country, the EU or the EEA${hint}`;
}

const contains = (whole: Jurisdiction, part: Jurisdiction): boolean =>
  whole === part || (parts[whole] !== undefined && codes(parts[whole]).some((each) => contains(each, part)));

/**
 * Whether either jurisdiction contains the other, so that an order from one may apply to a party in the
 * other.
 */
export const jurisdictionsOverlap = (one: Jurisdiction, other: Jurisdiction): boolean =>
  contains(one, other) || contains(other, one);

/** The name that an operator gives as a machine's hosting provider if it stands on their own premises. */
export const OWN_PREMISES = 'nobody';

/**
 * Returns what every question about a hosting provider asks for. Who owns the machine does not matter,
 * because a data centre can take the disks of a machine that it only houses.
 */
export const hostingQuestion = (machine: string): string =>
  `the company that rents out or houses ${machine}, such as a cloud provider or a data centre, or "${OWN_PREMISES}" if it is your own and stands on your own premises`;

/**
 * The countries to list for a company, and for the user. Every question about jurisdictions names all three,
 * because the government of an omitted country would get a false "No".
 */
export const COMPANY_COUNTRIES =
  '(1) its own country, (2) its parent company’s, and (3) the country where the machine stands';
export const YOUR_COUNTRIES =
  '(1) your country, (2) your parent company’s, and (3) the countries where your own machines stand';

/** The operator's answer that removes a party's declared jurisdictions. */
export const UNKNOWN_JURISDICTION = 'unknown';
