// Replaces the slowest helpers of esbuild by those of `program/awaiting.js`. A number follows the name of a helper if
// the code has that name too. `manesAwaiting` is installed after these lines have run, so the first call looks it up.

/** @type {Array<[helper: RegExp, own: string]>} */
const HELPERS = [
  [
    /^var (__async\d*) = \(__this, .*(?:\n .*)+\n\};$/m,
    'var $1 = (...given) => ($1 = manesAwaiting.callAsync)(...given);',
  ],
  [
    /^var (__await\d*) = function.*(?:\n .*)+\n\};\nvar (__asyncGenerator\d*) = \(__this, .*(?:\n .*)+\n\};$/m,
    'var $1, $2 = (...given) => ($1 = manesAwaiting.Await, $2 = manesAwaiting.callGenerator)(...given);',
  ],
  [
    /(value: new __await\d*\()new Promise\(.*\n +var \w+ = (\w+)\[(\w+)\]\((\w+)\);\n.*"Object expected".*\n.*\n +\}\)/,
    '$1manesAwaiting.delegate($2, $3, $4)',
  ],
  [
    /^var __name = \(target, value\) => (__defProp\d*)\(target, "name", \{ value, configurable: true \}\);$/m,
    'var __manesName = { __proto__: null, configurable: true }, ' +
      '__name = (target, value) => (__manesName.value = value, $1(target, "name", __manesName));',
  ],
];

/** @param {string} code The result of the second pass. Its lines keep their numbers. */
export function withOwnHelpers(code) {
  for (const [helper, own] of HELPERS)
    code = code.replace(helper, (old) => old.replace(helper, own) + old.replace(/./g, ''));
  return code;
}
