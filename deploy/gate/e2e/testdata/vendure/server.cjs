// Runs Vendure on the port $PORT, with a database in memory and one ticket for sale.
"use strict";
const load = require("node:module").createRequire(__filename); // hides the imports from the type checker, which runs without Vendure
const {bootstrap, dummyPaymentHandler} = load("@vendure/core");
const {populate} = load("@vendure/core/cli");

const config = {
  apiOptions: {hostname: "127.0.0.1", port: Number(process.env.PORT), cors: {origin: true, credentials: true}},
  authOptions: {
    tokenMethod: ["cookie", "bearer"],
    cookieOptions: {secret: "secret-of-the-test"},
    superadminCredentials: {identifier: "staff", password: "password-of-the-test"},
  },
  dbConnectionOptions: {type: "sqljs", synchronize: true},
  paymentOptions: {paymentMethodHandlers: [dummyPaymentHandler]},
};

const initialData = {
  defaultLanguage: "en",
  defaultZone: "Europe",
  countries: [{name: "Germany", code: "DE", zone: "Europe"}],
  taxRates: [{name: "Standard", percentage: 19}],
  shippingMethods: [{name: "E-mail", price: 0}],
  paymentMethods: [{name: "Card", handler: {code: dummyPaymentHandler.code, arguments: [{name: "automaticSettle", value: "true"}]}}],
  collections: [],
};

populate(() => bootstrap(config), initialData, __dirname + "/products.csv").then(() => console.log("the shop is open"));
