// CommonJS, because only `require` loads a module at its first use, synchronously, and in a way that bundlers follow.
// undici's main entry would take much longer to load, and install a global dispatcher.
exports.newUndiciPool = (origin, options) => new (require('undici/lib/dispatcher/pool.js'))(origin, options);
exports.toCurrentHandler = (handler) => require('undici/lib/dispatcher/dispatcher1-wrapper.js').wrapHandler(handler);
