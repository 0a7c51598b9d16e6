/** The questions that the custody rules answer for each actor (a person, company or group). */

/**
 * The three questions. Their letters are part of the JSON report and of the API.
 *
 * - M, for material: can the actor obtain the key material?
 * - U, for use: can it use the key, even without having the material?
 * - P, for plaintext: can it see the plaintext in transit?
 */
export const questions = ['M', 'U', 'P'] as const;

export type Question = (typeof questions)[number];
