/** The text of an API token or a JWT, or a function that returns it. */
export type Token = string | (() => string | Promise<string>);
