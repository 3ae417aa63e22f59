// The paths and keys of providers. `sdk-guest/README.md` explains the fields.
// An ES module cannot import JSON in all versions of Node 20.

module.exports = require('./providers.json');
