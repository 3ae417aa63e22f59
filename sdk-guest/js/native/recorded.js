// Importing this module puts the clock, the random values and the credentials of the turn in place.

import { credentials } from '../program/credentials.js';
import { beforeTurn, setup, turn } from './channel.js';
import { holdClock } from './clock.js';
import { beginAt, followTasks } from './moments.js';
import { seedRandom } from './random.js';

beforeTurn(() => beginAt(turn().time));
followTasks(turn);
holdClock();
seedRandom(setup.real_random);
credentials.push(...(setup.credentials ?? []).filter(Boolean));
