// What the library and its project use of Node.js. Only some packages of Node.js come with @types/node.
declare module "node:fs";
declare module "node:net";
declare module "node:process";
