"use strict";
// An application on the ORM thinky: greenhouses with sensors, readings, a live dashboard and a searchable journal.
// The argument `fill` creates its data. Every run then checks it, and adds a reading that the dashboard must show.
const assert = require("node:assert/strict");

const thinky = require("thinky")({
  host: "127.0.0.1",
  port: Number(process.env.PHOTONDB_PORT),
  db: "garden",
  buffer: 2,
  silent: true,
});
const { r, type } = thinky;

const House = thinky.createModel("House", { id: type.string(), name: type.string().required() });
const Sensor = thinky.createModel("Sensor", { id: type.string(), houseId: type.string() });
const Plant = thinky.createModel("Plant", { id: type.string() });
const Note = thinky.createModel("Note", { text: type.string(), at: type.date().default(r.now()) });
const Reading = thinky.createModel("Reading", { sensorId: type.string(), at: type.date(), celsius: type.number() });
House.hasMany(Sensor, "sensors", "id", "houseId");
Sensor.belongsTo(House, "house", "houseId", "id");
House.hasAndBelongsToMany(Plant, "plants", "id", "id");
Note.ensureIndex("words", (note) => ({ text: [note("text")], language: "english" }));
Reading.ensureIndex("at");

const minute = (number) => new Date(number * 60_000);

async function fill() {
  const plants = [{ id: "basil" }, { id: "tomato" }];
  const house = new House({ id: "south", name: "South", sensors: [{ id: "roof" }, { id: "soil" }], plants });
  await house.saveAll({ sensors: true, plants: true });
  await assert.rejects(async () => new House({ id: "north" }).save(), thinky.Errors.ValidationError);
  await assert.rejects(new House({ id: "south", name: "Again" }).save(), thinky.Errors.DuplicatePrimaryKey);
  await Note.save([{ text: "Watered the tomatoes." }, { text: "The basil is wilting." }, { text: "No water today." }]);
  const reading = (_, number) => ({ sensorId: "roof", at: minute(number), celsius: number < 60 ? 10 : 20 });
  await Reading.save(Array.from({ length: 120 }, reading));
}

async function check() {
  const house = await House.get("south").getJoin({ sensors: true, plants: true });
  const ids = [...house.sensors, ...house.plants].map(({ id }) => id);
  assert.deepEqual(ids.toSorted(), ["basil", "roof", "soil", "tomato"]);
  assert.equal((await Sensor.get("soil").getJoin({ house: true })).house.name, "South");
  await assert.rejects(House.get("north").run(), thinky.Errors.DocumentNotFound);

  const notes = await Note.getAll("watering -today", { index: "words" });
  assert.deepEqual(notes.map(({ text }) => text), ["Watered the tomatoes."]);

  const hourly = await Reading.between(minute(0), minute(120), { index: "at" })
    .group((row) => row("at").hours())
    .avg("celsius")
    .execute();
  assert.deepEqual(hourly.map(({ reduction }) => reduction), [10, 20]);

  const alarms = await Reading.filter(r.row("celsius").gt(40)).changes();
  await Reading.save([35, 45].map((celsius) => ({ sensorId: "soil", at: new Date(), celsius })));
  assert.equal((await alarms.next()).celsius, 45);
}

async function main() {
  await Promise.all([House, Sensor, Plant, Note, Reading].map((model) => model.ready()));
  if (process.argv[2] === "fill") await fill();
  await check();
  console.log(`${await Reading.count().execute()} readings`);
  process.exit(0);
}

main().catch((error) => {
  console.error(error);
  process.exit(1);
});
