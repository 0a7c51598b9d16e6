/** The rules for tags that AWS's services share. Each service applies some of them, with its own errors. */

type TagPair = readonly [key: string, value: string];

export const MAX_TAGS = 50;

/** Whether a key or value has only AWS's characters for tags (KMS API reference, "Tag"). */
export const isTagText = (text: string): boolean => /^[\p{L}\p{Z}\p{N}_.:/=+\-@]*$/u.test(text);
/** Whether a key begins with `aws:`, in upper or lower case. */
export const isReservedTagKey = (key: string): boolean => /^aws:/i.test(key);

const faults = {
  reservedKey: (tags) => tags.some(([key]) => isReservedTagKey(key)),
  duplicateKey: (tags) => new Map(tags).size < tags.length,
  invalidText: (tags) => tags.some(([key, value]) => !isTagText(key + value)),
  tooMany: (tags) => tags.length > MAX_TAGS,
} satisfies Record<string, (tags: readonly TagPair[]) => boolean>;

/**
 * Returns a validator for lists of tags. It checks the faults in `refusals` in order, and throws the error of
 * the first that applies. It returns valid tags unchanged.
 */
export const tagValidator =
  <Tag>(pairOf: (tag: Tag) => TagPair, refusals: readonly (readonly [keyof typeof faults, () => Error])[]) =>
  (tags: readonly Tag[]): readonly Tag[] => {
    const pairs = tags.map(pairOf);
    for (const [fault, error] of refusals) if (faults[fault](pairs)) throw error();
    return tags;
  };

/**
 * Returns a function that adds or overwrites tags, keeping their order. It throws `tooMany` above MAX_TAGS.
 */
export const tagMerger =
  <Tag>(keyOf: (tag: Tag) => string, tooMany: () => Error) =>
  (present: readonly Tag[], added: readonly Tag[]): readonly Tag[] => {
    const merged = new Map([...present, ...added].map((tag) => [keyOf(tag), tag]));
    if (merged.size > MAX_TAGS) throw tooMany();
    return [...merged.values()];
  };
