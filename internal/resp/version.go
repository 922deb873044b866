package resp

// RedisVersion is the version of Redis whose commands and replies are the contract. Data
// servers and sentinels say it wherever Redis says its own; clients switch features on by it.
const RedisVersion = "8.8.0"
