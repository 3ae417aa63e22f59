// Importing this module puts the clock, the random values and the credentials of the turn in place.

import { credentials } from '../program/credentials.js';
import { turn } from './channel.js';
import { holdClock } from './clock.js';
import { followTasks } from './moments.js';
import { seedRandom } from './random.js';

followTasks(turn.time);
holdClock();
seedRandom(turn.seed, turn.real_random);
credentials.push(...(turn.credentials ?? []).filter(Boolean));
