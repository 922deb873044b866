package resp

// RedisVersion is the Redis version that Vedette is compatible with. Data servers and sentinels report
// it wherever Redis reports its version, because clients use it for feature detection.
const RedisVersion = "8.8.0"
