module local/program

go 1.25

require manes v0.0.0

replace manes => ../.manes/sdk/go
