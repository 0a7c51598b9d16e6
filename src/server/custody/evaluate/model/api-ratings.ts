/** Converts custody answers to the shapes of the API. */

import type { Reader } from '../../../../base/aws/shapes/lockholm/custody.ts';
import type { Rating as ApiRating } from '../../../../base/aws/shapes/lockholm.ts';
import type { RatedParty, Rating } from './report.ts';

export const toApiRating = ({ level, answer, how, limit, obtain, use }: Rating): ApiRating => ({
  Level: level,
  Answer: answer,
  How: how,
  ...(limit && { Limit: limit }),
  ...(obtain && use && { Obtain: obtain, Use: use }),
});

export const toReader = (party: RatedParty): Reader => ({
  Actor: party.actor,
  Name: party.name,
  Role: party.role,
  Group: party.group,
  IsMain: party.isMain,
  ...toApiRating(party),
});
