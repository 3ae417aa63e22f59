// Importing this module puts the clock and the random values of the turn in place.

import { turn } from './channel.js';
import { holdClock } from './clock.js';
import { followTasks } from './moments.js';
import { seedRandom } from './random.js';

followTasks(turn.time);
holdClock();
seedRandom(turn.seed, turn.real_random);
