module waxwing.invalid/gateway

go 1.19

require (
	github.com/gorilla/websocket v1.5.0
	waxwing.invalid/waxwing v0.0.0
)

replace waxwing.invalid/waxwing => ../../clients/go
