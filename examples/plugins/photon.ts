// The file that `photondb plugin new --language assemblyscript` creates.
export * from "../../src/photondb/src/main/plugin/templates/photon";
