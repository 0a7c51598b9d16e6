/** Laws are declared as free text. A "No" for a law that nobody is under requires that it is not another name for one. */

const regions = new Intl.DisplayNames('en', { type: 'region', fallback: 'none' });
const LETTERS = [...'ABCDEFGHIJKLMNOPQRSTUVWXYZ'];
/** The members of the European Economic Area, where law of the EU can apply. */
const EEA = 'AT BE BG CY CZ DE DK EE ES FI FR GR HR HU IE IS IT LI LT LU LV MT NL NO PL PT RO SE SI SK';
/** The parts of jurisdictions that have an ISO 3166 code of their own. */
const parts: Readonly<Record<string, string>> = {
  EU: EEA,
  US: 'AS GU MP PR UM VI',
  CN: 'HK MO',
  GB: 'AI BM FK GG GI IM JE KY MS TC VG',
};

/** Returns the English name of a region, given that name or its two-letter code. */
function regionName(law: string): string | undefined {
  if (/^[a-z]{2}$/i.test(law)) return regions.of(law.toUpperCase());
  const names = LETTERS.flatMap((first) => LETTERS.map((second) => regions.of(first + second)));
  return names.find((name) => name?.toLowerCase() === law.toLowerCase());
}

const contains = (whole: string, part: string): boolean =>
  Object.entries(parts).some(
    ([code, members]) =>
      regions.of(code) === whole && members.split(' ').some((each) => regions.of(each) === part),
  );

/** Whether both are countries or the EU, and neither is part of the other. */
export function areSeparate(one: string, other: string): boolean {
  const [a, b] = [regionName(one), regionName(other)];
  return a !== undefined && b !== undefined && a !== b && !contains(a, b) && !contains(b, a);
}
