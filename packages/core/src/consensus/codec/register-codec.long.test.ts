// @module-tag release/models

// The same properties, with ten times as many cases.
import './register-codec.property.test.ts';
